package problem

// Encrypted returns the problem room-encrypted for a feature that needs decodable media,
// such as "a recording".
func Encrypted(feature string) error {
	return Newf("room-encrypted", "The room is end-to-end encrypted (e2ee), so the node cannot decode its media for %s.", feature)
}
