package gateway

import (
	"errors"

	"github.com/sluicemedia/sluice/internal/base/bounded"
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

func (c *Config) newPages() (*web.Pages, error) {
	logo, err := c.loadLogo()
	if err != nil {
		return nil, err
	}
	return web.New(web.Config{
		FrameAncestors: c.FrameAncestors, HLSJSURL: c.HLSJSURL, Posters: true,
		Brand: web.Brand{Name: c.BrandName, Logo: logo, Color: c.BrandColor},
	})
}
