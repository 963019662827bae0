// Package webhooksig signs requests as https://www.standardwebhooks.com specifies.
package webhooksig

import (
	"fmt"
	"strings"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
)

// Sign returns the value of the webhook-signature header. It has one signature per
// secret, so a receiver needs to know only one of them.
func Sign[Secret ~[]byte](secrets []Secret, id string, at time.Time, body []byte) (string, error) {
	signatures := make([]string, len(secrets))
	for i, secret := range secrets {
		// The library rejects an empty key, which webhook.Config allows. HMAC pads a key
		// with zeros, so one zero byte gives the same signature.
		if len(secret) == 0 {
			secret = Secret{0}
		}
		signer, err := standardwebhooks.NewWebhookRaw(secret)
		if err == nil {
			signatures[i], err = signer.Sign(id, at, body)
		}
		if err != nil {
			return "", fmt.Errorf("sign the request: %w", err)
		}
	}
	return strings.Join(signatures, " "), nil
}
