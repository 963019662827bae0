package objectstore

import "strings"

// ignoredVariable is an AWS environment variable that is set but has no effect on the store.
type ignoredVariable struct{ name, effect string }

// ignoredVariables returns the variables by which AWS tools would choose another region or
// server. They are not applied: that would move the recordings of an existing installation.
func (c *Config) ignoredVariables(getenv func(string) string) (ignored []ignoredVariable) {
	add := func(effect string, names ...string) {
		for _, name := range names {
			if getenv(name) != "" {
				ignored = append(ignored, ignoredVariable{name, effect})
			}
		}
	}
	if c.Region == "" {
		add("the server is asked for the region; set --record-region or --analytics-store-region", "AWS_REGION", "AWS_DEFAULT_REGION")
	}
	if c.Endpoint == "" && strings.HasPrefix(strings.ToLower(c.URL), "s3:") {
		add("files go to Amazon; set --record-endpoint or --analytics-store-endpoint", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
	}
	return ignored
}

// isAmazon reports whether a host belongs to AWS, including its regions in China.
func isAmazon(host string) bool {
	return strings.HasSuffix(strings.TrimSuffix(strings.ToLower(host), ".cn"), ".amazonaws.com")
}
