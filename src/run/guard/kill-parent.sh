# Kills the program that holds a lock (library/locks/process-guard.ts). If it has already exited,
# another process may have its pid. So we first check that the pid is still that of our parent. The
# parent's pid is the second field after the name in /proc/PID/stat.

read -r line <"/proc/$$/stat"
set -- ${line##*) }
[ "${2:-$program}" = "$program" ] && kill -s KILL "$program" && echo "$killed: $note
  → $hint" >&3
