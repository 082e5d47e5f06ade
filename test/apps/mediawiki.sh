# MediaWiki, whose installer creates a schema of its own.

packages='mediawiki php-pgsql php-cli'

# maintenance script argument...
maintenance()
{
    owner MW_CONFIG_FILE="$dir/LocalSettings.php" php "/usr/share/mediawiki/maintenance/$1.php" "${@:2}"
}

# edit page text
edit()
{
    echo "$2" | maintenance edit --user Admin "$1"
}

set_up()
{
    maintenance install --dbtype postgres --dbserver "$hosts" --dbport $port --dbname app \
        --dbuser app --dbpass "$password" --confpath "$dir" --pass "$password" Wiki Admin
    echo "\$wgCacheDirectory = '$dir/cache';" >>LocalSettings.php
    maintenance update --quick
}

before_failover()
{
    edit Pear 'A fruit.'
    edit Pear 'A sweet fruit, unlike the [[Quince]]. [[Category:Fruit]]'
    edit Stone 'No fruit.'
    echo Stone | maintenance deleteBatch
}

after_failover()
{
    expect 'the page' 'A sweet fruit, unlike the [[Quince]]. [[Category:Fruit]]' "$(maintenance getText Pear)"
    edit Quince 'A hard fruit. [[Category:Fruit]]'
    maintenance undelete Stone
    expect 'the restored page' 'No fruit.' "$(maintenance getText Stone)"
    maintenance runJobs
    maintenance update --quick
    expect 'the category' 2 "$(owner_sql "SELECT count(*) FROM mediawiki.categorylinks WHERE cl_to = 'Fruit'")"
}
