package gateway

import (
	"errors"

	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
)

func checkRegions(c *Config) error {
	var regionErr error
	if c.Region != "" {
		regionErr = placement.CheckRegion(c.Region)
	}
	_, mapErr := placement.ParseRegionMap(c.RegionMap)
	return errors.Join(settingError("region", regionErr), settingError("region-map", mapErr))
}

// regionMap returns the regions of clients.
func (c *Config) regionMap() placement.RegionMap {
	m, _ := placement.ParseRegionMap(c.RegionMap) // Check has reported any error
	return m
}
