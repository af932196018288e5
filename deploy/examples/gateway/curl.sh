#!/bin/sh
# Sends one message, receives it, and acknowledges it. GATEWAY is the gateway's URL, and POLLUX_TOKEN a client's token.
set -e
post() { curl --fail-with-body -sS -H "Authorization: Bearer $POLLUX_TOKEN" -d "$2" "$GATEWAY/v1/topics/orders/$1"; }

post messages '{"body": "hello from curl", "key": "customer-7"}' >/dev/null
answer=$(post consumer-groups/billing/receive '{"waitMs": 20000}')
echo "$answer"
receipt=$(echo "$answer" | sed 's/.*"receipt":"\([^"]*\)".*/\1/')
post consumer-groups/billing/acknowledge "{\"receipts\": [\"$receipt\"]}"
