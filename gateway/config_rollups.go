package gateway

import (
	"errors"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
)

// checkRollups accepts zero values, which mean the defaults.
func checkRollups(c *Config) error {
	var errs []error
	if c.Analytics != "" && c.Analytics != "on" && c.Analytics != "off" {
		errs = append(errs, errors.New("analytics: want on or off"))
	}
	if c.AnalyticsKeep < 0 {
		errs = append(errs, errors.New("analytics-keep: must not be negative"))
	}
	if c.AnalyticsKeepMinutes < 0 {
		errs = append(errs, errors.New("analytics-keep-minutes: must not be negative"))
	}
	if c.AnalyticsKeepSize != 0 && c.AnalyticsKeepSize < rollup.MinSize {
		errs = append(errs, errors.New("analytics-keep-size: must be at least 1MiB"))
	}
	return errors.Join(errs...)
}
