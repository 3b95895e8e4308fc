// Uses the generated models as an application would: it sets only the fields that it needs.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func pointer[T any](value T) *T { return &value }

func send(method, path string, body any) []byte {
	request := must(http.NewRequest(method, os.Args[1]+path, bytes.NewReader(must(json.Marshal(body)))))
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+os.Getenv("PACIOLI_TOKEN"))
	answer := must(http.DefaultClient.Do(request))
	defer answer.Body.Close()
	text := must(io.ReadAll(answer.Body))
	if answer.StatusCode >= 300 {
		panic(string(text))
	}
	return text
}

func post(key string, entry NewEntry) {
	entry.Key = &key
	if posted := must(UnmarshalPosted(send("PUT", "/entries/"+url.PathEscape(key), entry))); posted.Key != key {
		panic(posted.Key)
	}
}

func main() {
	lines := []Line{{Debit: "bank", Credit: "wallets:ada", Amount: "1.5000 USD"}}
	post("INV/2026/1", NewEntry{Lines: lines})
	for at, action := range []*Action{nil, pointer(Capture), pointer(Release)} {
		hold := fmt.Sprint("hold/", at)
		post(hold, NewEntry{Lines: lines, Hold: &Hold{}})
		post(fmt.Sprint("end/", at), NewEntry{Settles: &hold, Action: action})
	}
	send("PATCH", "/accounts/wallets:ada", Settings{Frozen: pointer(true)})
	send("PUT", "/chart", ChartPart{Accounts: map[string]RulePart{"wallets:*": {}}})
}
