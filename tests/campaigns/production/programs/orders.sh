while sleep 0.5; do
    began=$(date +%s%3N)
    status=$(curl -sm 3 -o /dev/null -w '%{http_code}' -d curl "$1")
    echo "order $began $(date +%s%3N) $status"
done
