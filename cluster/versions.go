package cluster

import (
	"reflect"
	"slices"
	"strings"
)

// Command versions. Version 1 added removeNode.
const (
	tableVersion   = 2 // added entries
	itemVersion    = 3 // added items
	creatorVersion = 4 // added Item.Version and shareTable
	changeVersion  = 5 // added Node.ChangeRoom, resetClock and linkTable
	commandVersion = changeVersion
)

// Schemas of the state. A state keeps baseSchema, which older nodes can read,
// until a command of version 2 or later is applied.
const (
	oldSchema  = 1 // still read
	baseSchema = 2 // packs owners
)

// version describes what a command version has added.
type version struct {
	lastKind kind   // its kinds follow those of the previous version
	schema   uint64 // of a state that holds its data
	// logFlag is set in the type of its log entries. An older node then refuses to open the log,
	// where it would otherwise skip the command.
	logFlag byte

	// roomFields names its fields of Room. A room that sets one is written with these kinds, so that
	// an older node refuses the write instead of dropping the field.
	roomFields             []string
	createRoom, updateRoom kind
}

// versions is indexed by command version. It is never modified.
var versions = [commandVersion + 1]version{
	{
		lastKind: unrevoke, schema: baseSchema, createRoom: createRoom, updateRoom: updateRoom,
		roomFields: []string{
			"Name", "Created", "Revision", "Wait", "Replace", "Locked", "Record", "Program", "MaxPublications", "MaxViewers",
			"History", "PasswordHash", "Members",
		},
	},
	{lastKind: removeNode, schema: baseSchema},
	tableVersion: {
		lastKind: updateRoomV2, schema: 3, logFlag: 0x80, createRoom: createRoomV2, updateRoom: updateRoomV2,
		roomFields: []string{
			"Public", "Guests", "MemberProof", "Transcode", "HLS", "Backup", "ProgramAudio", "Direct", "WaitingRoom", "E2EE",
			"Mix", "Mix.Name", "Mix.Layout", "Mix.Sources", "Mix.Height",
		},
	},
	itemVersion: {
		lastKind: updateRoomV3, schema: 4, logFlag: 0x40, createRoom: createRoomV3, updateRoom: updateRoomV3,
		roomFields: []string{"RTSP", "Title", "Poster", "Listed", "Latency"},
	},
	creatorVersion: {
		lastKind: putEntryV4, schema: 5, logFlag: 0x20, createRoom: createRoomV4, updateRoom: updateRoomV4,
		roomFields: []string{"Mix.Holder", "DVR", "DVR.Keep", "DVR.Viewers", "DVR.Started", "DVR.Erased", "ReconnectWindow", "Captions"},
	},
	changeVersion: {lastKind: lastKind, schema: 6, logFlag: 0x10},
}

// newestSchema returns the highest schema that this node can read.
func newestSchema() uint64 { return versions[commandVersion].schema }

// logFlags returns the logFlag of all versions.
func logFlags() (all byte) {
	for number := range versions {
		all |= versions[number].logFlag
	}
	return all
}

// needs returns the command version that introduced k.
func (k kind) needs() int {
	for number := range versions {
		if k <= versions[number].lastKind {
			return number
		}
	}
	return commandVersion + 1
}

// versionOfSchema returns the command version that a node needs to hold a state.
func versionOfSchema(schema uint64) int {
	for number := commandVersion; number >= tableVersion; number-- {
		if schema >= versions[number].schema {
			return number
		}
	}
	return 0
}

// version returns the oldest version that has all the fields that r sets.
func (r Room) version() *version {
	for number := commandVersion; number > 0; number-- {
		if slices.ContainsFunc(versions[number].roomFields, r.sets) {
			return &versions[number]
		}
	}
	return &versions[0]
}

// sets reports whether a field of r, such as Mix.Holder, is not zero.
func (r Room) sets(path string) bool {
	value := reflect.ValueOf(r)
	for name := range strings.SplitSeq(path, ".") {
		value = reflect.Indirect(value).FieldByName(name)
		if value.IsZero() {
			return false
		}
	}
	return true
}
