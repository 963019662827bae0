package gateway

import (
	"errors"
	"log/slog"

	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/hlsjs"
	"github.com/sluicemedia/sluice/web"
)

const maxLogo = 256 << 10 // bytes

func (c *Config) checkBrand() error {
	return errors.Join(
		settingError("brand-name", web.Brand{Name: c.BrandName}.Validate()),
		settingError("brand-color", web.Brand{Color: c.BrandColor}.Validate()))
}

// loadLogo returns nil if there is none.
func (c *Config) loadLogo() (logo []byte, err error) {
	if c.BrandLogo == "" {
		return nil, nil
	}
	if logo, err = bounded.ReadFile(c.BrandLogo, maxLogo); err == nil {
		err = web.Brand{Logo: logo}.Validate()
	}
	return logo, settingError("brand-logo", err)
}

func (c *Config) newPages(log *slog.Logger) (*web.Pages, error) {
	logo, err := c.loadLogo()
	if err != nil {
		return nil, err
	}
	pages := web.Config{
		FrameAncestors: c.FrameAncestors, Posters: true,
		Brand: web.Brand{Name: c.BrandName, Logo: logo, Color: c.BrandColor},
	}
	if !hlsjs.IsOff(c.HLSJSURL) {
		fetcher := &hlsjs.Fetcher{URL: c.HLSJSURL, Integrity: hlsjs.Integrity, Transport: c.Env.Transport(), Log: log}
		pages.FetchHLSJS = fetcher.Get
	}
	return web.New(pages)
}
