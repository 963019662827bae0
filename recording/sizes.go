package recording

// Sizes calls visit for each recording that the last scan has found. It sends no request.
func (c *Catalog) Sizes(visit func(id, room string, bytes int64)) {
	for id, item := range c.snapshot() {
		visit(id, item.room, item.bytes)
	}
}
