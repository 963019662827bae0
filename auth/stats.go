package auth

// JWKSStats holds the counters of a JWKS.
type JWKSStats struct {
	Fetches, Failures uint64 // in total; a fetch counts when it starts
	Keys              int    // currently usable
}

// Stats returns the current counters.
func (j *JWKS) Stats() JWKSStats {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.dropExpired()
	return JWKSStats{Fetches: j.fetches, Failures: j.failures, Keys: len(j.keys)}
}

// WebhookStats holds the counters of a Webhook.
type WebhookStats struct {
	Questions, Failures uint64 // requests to the service in total; a request counts when it starts
	Out                 bool   // the circuit breaker is open
}

// Stats returns the current counters.
func (w *Webhook) Stats() WebhookStats {
	w.mu.Lock()
	defer w.mu.Unlock()
	return WebhookStats{Questions: w.requests, Failures: w.failures, Out: w.breaker.isOpen()}
}
