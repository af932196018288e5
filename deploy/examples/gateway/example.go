// Sends one message, receives it, and acknowledges it. GATEWAY is the gateway's URL, and POLLUX_TOKEN a client's token.
package main

import ("encoding/json"; "fmt"; "log"; "net/http"; "os"; "strings")

func post(path, body string) (answer struct{ Messages []struct{ Receipt, Body string } }) {
	request, _ := http.NewRequest("POST", os.Getenv("GATEWAY")+"/v1/topics/orders/"+path, strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+os.Getenv("POLLUX_TOKEN"))
	response, err := http.DefaultClient.Do(request)
	if err != nil || response.StatusCode != 200 || json.NewDecoder(response.Body).Decode(&answer) != nil {
		log.Fatal(path, " failed: ", err, response)
	}
	response.Body.Close()
	return
}

func main() {
	post("messages", `{"body": "hello from Go", "key": "customer-7"}`)
	for _, message := range post("consumer-groups/billing/receive", `{"max": 10, "waitMs": 20000}`).Messages {
		fmt.Println(message.Body)
		post("consumer-groups/billing/acknowledge", `{"receipts": ["`+message.Receipt+`"]}`)
	}
}
