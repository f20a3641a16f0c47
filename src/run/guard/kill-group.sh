# Kills a command's group (../child-group.ts). Processes can fork while others are being killed, so
# we make several passes. A fork bomb may keep any program from starting, so we kill with shell
# builtins, and the early passes don't run `sleep`.

[ "$cgroup" ] && echo 1 >"$cgroup/cgroup.kill"
kill -s KILL -- "-$session"
for pause in 0 0 0 0 0 1 1 1 1 1; do
  living=
  for stat in /proc/[0-9]*/stat; do
    read -r line <"$stat" || continue
    # After this, `$1` is the process's state, `$3` its Unix process group and `$4` its session.
    set -- ${line##*) }
    [ "$4" = "$session" ] && [ "$1" != Z ] && living=yes && kill -s KILL -- "-$3"
  done
  [ -z "$cgroup" ] || rmdir "$cgroup"
  [ "$living" ] || [ -d "$cgroup" ] || break
  [ $pause = 0 ] || sleep $pause
done
