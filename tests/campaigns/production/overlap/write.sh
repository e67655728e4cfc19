# Usage: write.sh HOST WRITER. Tells the witness five times a second that it runs. SIGUSR1 is a crash.
# shellcheck shell=sh
trap 'exit 0' TERM
trap 'exit 1' USR1
read -r run </proc/sys/kernel/random/uuid
# A pipe that never has input, because `sleep` would cost a process each time.
pipe=/dev/shm/$run
busybox mkfifo "$pipe" && exec 3<>"$pipe" && busybox rm "$pipe"
while :; do
    echo "$1 $2 $run" >>/mnt/backups/witness
    # shellcheck disable=SC3045 # BusyBox has it
    read -r -t 0.2 _ <&3
done
