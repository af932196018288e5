// Uses every operation of the gateway at GATEWAY through the generated client, with its plain requests.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"

	api "gateway"
)

var ctx = context.Background()

func must[Answer any](answer *Answer, _ *http.Response, err error) *Answer {
	expect(err == nil, err)
	return answer
}

func expect(holds bool, seen any) {
	if !holds {
		panic(fmt.Sprintf("%+v", seen))
	}
}

func receive(gateway *api.DefaultAPIService) api.ReceivedMessage {
	for {
		answer := must(gateway.Receive(ctx, "orders", "billing").ReceiveRequest(*api.NewReceiveRequest()).Execute())
		if len(answer.Messages) > 0 {
			return answer.Messages[0]
		}
	}
}

func acknowledge(gateway *api.DefaultAPIService, message api.ReceivedMessage) {
	request := api.NewAcknowledgeRequest([]string{message.Receipt})
	expect(must(gateway.Acknowledge(ctx, "orders", "billing").AcknowledgeRequest(*request).Execute()).Count == 1, message)
}

func main() {
	configuration := api.NewConfiguration()
	configuration.Servers = api.ServerConfigurations{{URL: os.Getenv("GATEWAY")}}
	gateway := api.NewAPIClient(configuration).DefaultAPI

	message := api.Message{Body: "from Go"}
	sent := must(gateway.Send(ctx, "orders").SendRequest(api.SendRequest{Message: &message}).Execute())
	first := receive(gateway)
	expect(sent.GetKind() == "acknowledged" && first.Id == sent.GetId() && first.GetBody() == "from Go", first)
	var bornWallMs float64 = first.BornWallMs
	expect(bornWallMs > 0, first)
	receipts := []string{first.Receipt}
	expect(must(gateway.Extend(ctx, "orders", "billing").ExtendRequest(*api.NewExtendRequest(receipts)).Execute()).Count == 1, first)
	must(gateway.GiveBack(ctx, "orders", "billing").GiveBackRequest(*api.NewGiveBackRequest(receipts)).Execute())
	second := receive(gateway)
	expect(second.Attempt == 2, second)
	acknowledge(gateway, second)

	batch := must(gateway.Send(ctx, "orders").SendRequest(api.SendRequest{Batch: api.NewBatch([]api.Message{message})}).Execute())
	third := receive(gateway)
	expect(third.Id == batch.Outcomes[0].Id, batch)
	acknowledge(gateway, third)

	var later api.CountAnswer
	expect(json.Unmarshal([]byte(`{"count": 1, "fieldOfALaterRelease": true}`), &later) == nil, "a new field is refused")
	fmt.Println("passed")
}
