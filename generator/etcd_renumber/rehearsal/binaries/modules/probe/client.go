package main

import (
	"log"
	"net/http"
)

// serveReadiness answers HTTP requests with status 200 only while the server at address answers.
func serveReadiness(address string) {
	ready := func(response http.ResponseWriter, _ *http.Request) {
		if err := connect(address, expectGreeting); err != nil {
			http.Error(response, err.Error(), http.StatusServiceUnavailable)
		}
	}
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(ready)))
}
