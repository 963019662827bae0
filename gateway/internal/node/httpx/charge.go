package httpx

import "net/http"

// ChargeBody counts the bytes of a response body that no other request shares towards the
// node's memory for HTTP, if w or a writer that it wraps keeps that count. After an error the
// caller must return it instead of responding.
func ChargeBody(w http.ResponseWriter, size int) error {
	for {
		switch v := w.(type) {
		case interface{ ChargeBody(size int) error }:
			return v.ChargeBody(size)
		case interface{ Unwrap() http.ResponseWriter }:
			w = v.Unwrap()
		default:
			return nil
		}
	}
}
