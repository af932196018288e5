# Has a Redis or Valkey server load its TLS files again whenever they change. A server reads them only when it starts, and when
# one of their settings is set.
# Usage: sh reload-certificate.sh CLI PORT DIRECTORY SECONDS
cli=$1
port=$2
directory=$3
seconds=$4

# The first process of a container ignores a signal for which it has no handler.
trap 'exit 0' TERM INT

# This begins empty, because the files may have changed while this script was not running.
loaded=
while :; do
  present=$(cat "$directory/ca.crt" "$directory/tls.crt" "$directory/tls.key" | sha256sum)
  if [ "$present" != "$loaded" ]; then
    # No certificate names loopback, and the one in use may have expired. A server refuses files that do not belong together,
    # and then keeps its certificate.
    answer=$(REDISCLI_AUTH=$(cat "$directory/REDIS_PASSWORD") "$cli" --tls --insecure -p "$port" --user pollux-root \
      config set tls-cert-file "$directory/tls.crt" 2>&1)
    if [ "$answer" = OK ]; then
      loaded=$present
      echo 'The server has loaded its TLS files.'
    else
      echo "The server has not loaded its TLS files, and is asked again in $seconds s: $answer"
    fi
  fi
  sleep "$seconds" &
  wait $!
done
