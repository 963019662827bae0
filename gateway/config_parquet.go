package gateway

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/parquet"
)

func (c *Config) parquet() parquet.Config {
	return parquet.Config{
		Store: c.AnalyticsStore, Endpoint: c.AnalyticsStoreEndpoint, Region: c.AnalyticsStoreRegion, CA: c.AnalyticsStoreCA,
		Outbox: filepath.Join(c.Data, "parquet-outbox"), Interval: c.AnalyticsStoreInterval, MaxBacklog: int64(c.AnalyticsStoreBacklog),
	}
}

func checkParquet(c *Config) error {
	var errs []error
	cfg := c.parquet()
	if cfg.Store != "" {
		errs = append(errs, settingError("analytics-store", cfg.Validate()))
	}
	if !cfg.IsBucket() && cfg.Endpoint+cfg.Region+cfg.CA != "" {
		errs = append(errs, errors.New("analytics-store-endpoint, analytics-store-region, analytics-store-ca: require a URL in --analytics-store"))
	}
	if cfg.Interval != 0 && (cfg.Interval < time.Second || cfg.Interval > 24*time.Hour) {
		errs = append(errs, errors.New("analytics-store-interval: must be between 1s and 24h"))
	}
	if cfg.MaxBacklog != 0 && cfg.MaxBacklog < 1<<20 {
		errs = append(errs, errors.New("analytics-store-backlog: must be at least 1MiB"))
	}
	return errors.Join(errs...)
}

// checkParquetStore looks at the directory, or loads the credentials and roots of the bucket.
func (c *Config) checkParquetStore() error {
	cfg := c.parquet()
	if cfg.Store == "" || cfg.CA != "" && !canPreview(cfg.CA) {
		return nil
	}
	return settingError("analytics-store", cfg.Preflight())
}
