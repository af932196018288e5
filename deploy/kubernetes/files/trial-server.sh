# Starts a Redis or Valkey server with the configuration that a new pod would get, so that a mistyped line reaches no pod.
# Usage: sh trial-server.sh PROGRAM DIRECTORY [SETTING...], with the configuration in the variable REDIS_CONF.
#
# If the server starts, DIRECTORY/defaults gets a line "NAME VALUE" for each SETTING. Otherwise DIRECTORY/refusal gets the server's
# output. The script succeeds in both cases, because Helm shows no log of an init container.
program=$1
directory=$2
shift 2

ask() { "$program-cli" -s "$directory/socket" --raw "$@" 2>&1; }

printf '%s\n' "$REDIS_CONF" 'user default on nopass ~* &* +@all' >"$directory/redis.conf"
"$program-server" "$directory/redis.conf" --port 0 --unixsocket "$directory/socket" --dir "$directory" --logfile '' \
  >"$directory/log" 2>&1 &
server=$!

until [ "$(ask ping)" = PONG ]; do
  if ! kill -0 $server 2>/dev/null; then
    mv "$directory/log" "$directory/refusal"
    exit 0
  fi
  sleep 0.2
done

for name in "$@"; do
  printf '%s %s\n' "$name" "$(ask config get "$name" | sed -n 2p)"
done >"$directory/defaults"
ask shutdown nosave
wait $server
exit 0
