// Posts one entry exactly once, whatever fails on the way. Needs only the standard library.
//
//	PACIOLI_TOKEN=... go run post.go http://127.0.0.1:3080/v1/books/shop INV/2026/1 "12.50 USD"
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"
)

type Line struct {
	Debit  string `json:"debit"`
	Credit string `json:"credit"`
	Amount string `json:"amount"`
}

type Entry struct {
	Key   string `json:"key"`
	Lines []Line `json:"lines"`
}

var (
	ErrRefused        = errors.New("refused")
	ErrOutcomeUnknown = errors.New("outcome unknown; post it again later, with the same key")
	client            = http.Client{Timeout: 30 * time.Second}
)

func put(address string, body []byte) (*http.Response, []byte, error) {
	request, err := http.NewRequest(http.MethodPut, address, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	if token := os.Getenv("PACIOLI_TOKEN"); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	answer, err := client.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	return answer, text, err
}

// Post sends the same key and body in every attempt, so at most one of them books.
func Post(bookURL string, entry Entry) ([]byte, error) {
	book, err := url.Parse(bookURL)
	if err != nil {
		return nil, err
	}
	host := book.Hostname()
	isLocal := host == "localhost" || host == "127.0.0.1" || host == "::1"
	if os.Getenv("PACIOLI_TOKEN") != "" && book.Scheme != "https" && !isLocal {
		return nil, errors.New("a token needs https:// beyond this machine")
	}
	body, err := json.Marshal(entry)
	if err != nil {
		return nil, err
	}
	for attempt := 0; attempt < 10; attempt++ {
		pause := 100 * time.Millisecond << attempt
		if answer, text, err := put(bookURL+"/entries/"+url.PathEscape(entry.Key), body); err == nil {
			switch status := answer.StatusCode; {
			case status == 200 || status == 201:
				return text, nil
			case status >= 500 || status == 408 || status == 429:
				seconds, _ := strconv.Atoi(answer.Header.Get("Retry-After"))
				pause += time.Duration(seconds) * time.Second
			// A refusal leaves the key free, so an earlier attempt that is delayed may still book it.
			case attempt == 0:
				return nil, fmt.Errorf("%w: %s", ErrRefused, text)
			default:
				return nil, fmt.Errorf("%w: %s", ErrOutcomeUnknown, text)
			}
		}
		time.Sleep(pause)
	}
	return nil, ErrOutcomeUnknown
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: post BOOK_URL KEY AMOUNT")
	}
	line := Line{Debit: "bank", Credit: "wallets:ada", Amount: os.Args[3]}
	posted, err := Post(os.Args[1], Entry{Key: os.Args[2], Lines: []Line{line}})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(posted))
}
