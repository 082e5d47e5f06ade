# Redmine, a Rails application with some tables that have no key.

packages='redmine redmine-pgsql dbconfig-no-thanks'

# Debian's Redmine has its instances below /usr/share/redmine/instances.
redmine()
{
    (cd /usr/share/redmine && owner REDMINE_INSTANCE="../../../..$dir" BUNDLE_GEMFILE="$dir/Gemfile" \
        RAILS_ENV=production REDMINE_LANG=en SCHEMA=/dev/null ruby "bin/$1" "${@:2}")
}

set_up()
{
    printf '%s\n' "eval_gemfile '/usr/share/redmine/Gemfile'" "gem 'pg'" | write Gemfile
    echo 'production: {adapter: postgresql, database: app}' | write config/database.yml
    echo "$password" | write config/secret_key.txt
    as_user mkdir log tmp
    write work.rb <<'END'
User.current = User.find_by!(login: "admin")

def create_project(name)
  project = Project.create!(name: name, identifier: name, trackers: Tracker.all,
                            enabled_module_names: %w[issue_tracking wiki])
  Member.create!(project: project, user: User.current, roles: [Role.givable.first])
  10.times do |n|
    issue = Issue.create!(project: project, tracker: Tracker.first, author: User.current,
                          subject: "issue #{n}").reload
    issue.init_journal(User.current, "noted")
    issue.update!(done_ratio: 50)
  end
  page = WikiPage.new(wiki: project.reload.wiki, title: "Start")
  page.save_with_content(WikiContent.new(text: "about #{name}", author: User.current)) or raise
end

def expect(*names)
  found = Project.order(:name).map do |project|
    [project.name, project.issues.where(done_ratio: 50).count, project.wiki.find_page("Start").text]
  end
  raise found.inspect unless found == names.map { |name| [name, 10, "about #{name}"] }
  raise "journals" unless Journal.count == 10 * names.size
end
END
    redmine rake db:migrate
    redmine rake redmine:load_default_data
}

before_failover()
{
    redmine rails runner "load '$dir/work.rb'
        %w[one two three].each { |name| create_project(name) }
        Project.find('two').destroy!"
}

after_failover()
{
    redmine rails runner "load '$dir/work.rb'
        expect('one', 'three')
        create_project('four')
        Project.find('one').destroy!
        expect('four', 'three')"
}
