package gateway

import (
	"fmt"

	"github.com/sluicemedia/sluice/gateway/internal/analytics"
)

func checkAnalytics(c *Config) error {
	switch analytics.Identities(c.AnalyticsIdentities) {
	case "", analytics.HashIdentities, analytics.PlainIdentities, analytics.OmitIdentities:
		return nil
	}
	return settingError("analytics-identities", fmt.Errorf("%q is not hash, plain or omit", c.AnalyticsIdentities))
}

// hasAnalyticsSink reports whether anything receives analytics events.
func (c *Config) hasAnalyticsSink() bool {
	return c.Analytics != "off" || c.AnalyticsStore != "" || len(c.KafkaBrokers) > 0
}

func loadCountries(countries *analytics.Countries, c *Config) error {
	return settingError("analytics-countries", countries.Load(c.AnalyticsCountries))
}
