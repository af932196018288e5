"""Sends one message, receives it, and acknowledges it. GATEWAY is the gateway's URL, and POLLUX_TOKEN a client's token."""
import json, os, urllib.request

def post(path, body):  # raises HTTPError unless the status is 200
    headers = {"Authorization": "Bearer " + os.environ["POLLUX_TOKEN"]}
    request = urllib.request.Request(f"{os.environ['GATEWAY']}/v1/topics/orders/{path}", json.dumps(body).encode(), headers)
    return json.load(urllib.request.urlopen(request))

post("messages", {"body": "hello from Python", "key": "customer-7"})
for message in post("consumer-groups/billing/receive", {"max": 10, "waitMs": 20000})["messages"]:
    print(message["body"])
    post("consumer-groups/billing/acknowledge", {"receipts": [message["receipt"]]})
