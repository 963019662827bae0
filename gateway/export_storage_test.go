package gateway

// SetRegistryQuota scales the registry quotas of tenants, so that a test can fill them quickly.
func (g *Gateway) SetRegistryQuota(bytes int) { g.access.Storage.SetQuota(bytes) }
