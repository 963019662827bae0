package cluster

// ChangeKind identifies the type of a Change and the fields that it sets.
type ChangeKind int

const (
	// RoomCreated sets Room.
	RoomCreated ChangeKind = iota + 1
	// RoomUpdated sets Before and Room.
	RoomUpdated
	// RoomDeleted sets Before.
	RoomDeleted
	// Revoked sets Revocation.
	Revoked
	// Unrevoked sets Revocation. The revocation was removed, although matching tokens
	// may still exist.
	Unrevoked
	// RevocationExpired sets Revocation. All matching tokens have expired.
	RevocationExpired
	// KeyAdded sets Key.
	KeyAdded
	// KeyRemoved sets Key. The key was removed or has expired.
	KeyRemoved
	// MemberChanged sets Member. A removed member has the state Dead.
	MemberChanged
	// OwnerChanged sets Owner, whose Node is empty if the room was released.
	OwnerChanged
	// Reloaded means that the whole state was replaced and must be read again.
	Reloaded
	// EntryPut sets Entry. Items are entries too; see Change.Item.
	EntryPut
	// EntryDeleted sets Entry to the value that was stored. It also follows RoomDeleted
	// for each entry of the room, and comes an hour or more after an entry expires.
	EntryDeleted
)

// Change describes one change to the registry. Pointers that do not apply to its Kind
// are nil. The values they point to are shared and must not be modified.
type Change struct {
	Kind         ChangeKind
	Index        uint64 // of the log entry; never decreases
	Before, Room *Room
	Revocation   *Revocation
	Key          *Key
	Member       *Member
	Removed      bool // the member was removed while not dead
	Owner        *Owner
	Entry        *Entry
}
