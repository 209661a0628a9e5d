package main

import (
	"encoding/json"
	"log"
	"net/http"
)

// The webhook denies objects with this name, which shows that the API server consults it.
const deniedName = "denied-by-policy"

// serveWebhook is a validating admission webhook. A Secret provides its certificate.
func serveWebhook() {
	log.Fatal(http.ListenAndServeTLS(":8443", "/tls/tls.crt", "/tls/tls.key", http.HandlerFunc(admit)))
}

func admit(response http.ResponseWriter, request *http.Request) {
	// kubelet's readiness probe has no body.
	if request.Method == http.MethodGet {
		return
	}
	var review struct{ Request struct{ UID, Name string } }
	if err := json.NewDecoder(request.Body).Decode(&review); err != nil {
		http.Error(response, err.Error(), http.StatusBadRequest)
		return
	}
	verdict := map[string]any{"uid": review.Request.UID, "allowed": review.Request.Name != deniedName}
	response.Header().Set("Content-Type", "application/json")
	json.NewEncoder(response).Encode(map[string]any{
		"apiVersion": "admission.k8s.io/v1",
		"kind":       "AdmissionReview",
		"response":   verdict,
	})
}
