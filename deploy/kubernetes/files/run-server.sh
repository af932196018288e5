# Runs a server as a child of this shell. The first process of a container inherits the processes of a probe that has timed out.
# A shell reaps them, and Redis does not.
# Usage: sh run-server.sh COMMAND...
"$@" &
server=$!
trap 'kill -TERM $server' TERM INT

# A signal ends `wait` while the server still saves its data.
while :; do
  wait $server
  status=$?
  kill -0 $server 2>/dev/null || exit $status
done
