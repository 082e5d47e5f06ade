# For programs in Java whose libraries come from Maven Central.

packages=ca-certificates
DRIVER=org.postgresql:postgresql:42.7.15

# fetch_jars group:artifact:version...: puts these and what they depend on into the directory "jars".
fetch_jars()
{
    local library group artifact release

    need_java
    need_version mvn 3.10 --version
    {
        echo '<project><modelVersion>4.0.0</modelVersion>'
        echo '<groupId>test</groupId><artifactId>application</artifactId><version>1</version><dependencies>'
        for library in "$@"; do
            IFS=: read -r group artifact release <<<"$library"
            echo "<dependency><groupId>$group</groupId><artifactId>$artifact</artifactId><version>$release</version></dependency>"
        done
        echo '</dependencies></project>'
    } | write pom.xml
    mvn -B -q org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DoutputDirectory=jars
}

# jdbc_url database: prints one that finds the leader, with the timeouts of doc/tasks/applications.md.
jdbc_url()
{
    printf 'jdbc:postgresql://%s/%s?user=app&password=%s&%s\n' "${hosts//,/:$port,}:$port" "$1" "$password" \
        'targetServerType=primary&connectTimeout=3&sslResponseTimeout=3000&socketTimeout=10'
}

# start_java name class argument...: compiles it and starts it.  What it prints is in name.out.
start_java()
{
    as_user javac -proc:none -cp 'jars/*' "$2.java"
    in_background "$1" java -XX:TieredStopAtLevel=1 -cp "$dir/jars/*:$dir" "${@:2}"
}

# lines name words: prints how many of the program's lines begin with them.
lines()
{
    grep -c "^$2" "$1.out" || true
}

# has_printed name words n
has_printed()
{
    [ "$(lines "$1" "$2")" -ge "$3" ]
}

# await_lines name words n: waits until the program has printed n further such lines.
await_lines()
{
    wait_for "line \"$2\"" has_printed "$1" "$2" $(($(lines "$1" "$2") + $3))
}
