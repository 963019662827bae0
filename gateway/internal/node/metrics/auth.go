package metrics

import "github.com/sluicemedia/sluice/auth"

// Auth returns the source for authentication. The metrics of jwks and webhook are
// left out if they are nil, so that a key count of 0 always means a problem.
func Auth(refused func() uint64, jwks *auth.JWKS, webhook *auth.Webhook) Source {
	return func(out Sink) {
		Counter(out, "sluice_auth_refused_total", "Requests with rejected credentials.", refused())
		if jwks != nil {
			s := jwks.Stats()
			Counter(out, "sluice_auth_jwks_fetches_total", "Requests for the JSON Web Key Set of --auth-jwks.", s.Fetches)
			Counter(out, "sluice_auth_jwks_failures_total", "Requests for the JSON Web Key Set that returned no keys.", s.Failures)
			Gauge(out, "sluice_auth_jwks_keys", "Keys of the JSON Web Key Set that currently verify tokens.", s.Keys)
		}
		if webhook != nil {
			s := webhook.Stats()
			Counter(out, "sluice_auth_webhook_questions_total", "Requests to the auth webhook.", s.Questions)
			Counter(out, "sluice_auth_webhook_failures_total", "Requests to the auth webhook that returned no decision.", s.Failures)
			Bool(out, "sluice_auth_webhook_out", "1 while calls to the auth webhook are suspended because it did not respond.", s.Out)
		}
	}
}
