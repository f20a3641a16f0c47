#!/bin/sh
# Starts quorate with the Node.js from the quorate-node package, or else the distribution's. We
# don't search PATH, where an older one may come first.
node=/usr/lib/quorate/node
[ -x $node ] || node=/usr/bin/node
# NODE_OPTIONS is meant for the programs that `quorate run` starts, which restores it for them.
if [ -n "${NODE_OPTIONS-}" ]; then
  export QUORATE_NODE_OPTIONS="$NODE_OPTIONS"
  unset NODE_OPTIONS
fi
# Cap the young generation of anything that keeps running, or a burst of work would grow it by
# 50 MB. Other commands start faster without the cap, because any V8 option makes Node discard the
# precompiled code of its own modules.
case "$*" in
  agent* | run* | services* | ui* | *--watch* | *--write* | *--follow*) cap=--max-semi-space-size=1 ;;
  *) cap= ;;
esac
exec $node $cap /usr/lib/quorate/bin.cjs "$@"
