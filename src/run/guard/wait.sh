# The part of the guard that waits (../deadline-guard.ts). Each line of its input is `SECONDS NOTE`.
# A kill script is appended to this one, and runs if we reach the end.

exec 3>&2 2>/dev/null
trap "" HUP INT QUIT TERM USR1 USR2 PIPE TSTP
# Check that the shell supports fractional timeouts: bash and busybox do, but dash doesn't.
read -r -t 1.5 line </etc/passwd || exit 1
echo ready
while read -r ${seconds:+-t "$seconds"} line; do seconds=${line%% *} note=${line#* }; done
# The read either timed out or hit the end of the pipe, which is readable but yields no line.
[ "$killsAtPipeEnd" ] || ! read -r -t 0 || read -r line || exit 0
echo killing
