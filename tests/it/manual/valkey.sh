# Shell functions for the guide to database hooks. They run in a network namespace of the test.

# role PORT ROLE: succeeds if the agent at PORT reports that role.
role() {
    curl -s "127.0.0.1:$1/metrics" | grep "^biplane_agent_database_role.*\"$2\".* 1$"
}

# Writes numbers to whichever server accepts them, until the file `enough` exists. Notes each acknowledged number, and each
# number that both servers refused.
write_numbers() {
    local number=0 port
    until [ -e enough ]; do
        number=$((number + 1))
        for port in 6381 6382 none; do
            [ $port = none ] && { echo $number >> refused; break; }
            valkey-cli -e -p $port SADD numbers $number &> /dev/null && { echo $number >> acknowledged; break; }
        done
        sleep 0.05
    done
}

# has_all PORT: succeeds if that server has every acknowledged number.
has_all() {
    sort acknowledged > expected && [ -s expected ] || return
    valkey-cli -p "$1" SMEMBERS numbers | sort > found
    [ -z "$(comm -23 expected found)" ]
}

# keeps_writing SECONDS: succeeds if writes go on for that time, and none was refused since `refused` was removed.
keeps_writing() {
    sleep "$1" && local before && before=$(wc -l < acknowledged) || return
    until [ -e refused ] || [ "$(wc -l < acknowledged)" -gt "$before" ]; do sleep 0.1; done
    [ ! -e refused ]
}
