package gateway

import "github.com/sluicemedia/sluice/internal/flagvalue"

// Size is a number of bytes. Settings write it with a unit, such as 50MiB.
type Size int64

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Size) UnmarshalText(text []byte) error {
	n, err := flagvalue.Size(string(text))
	if err == nil {
		*s = Size(n)
	}
	return err
}
