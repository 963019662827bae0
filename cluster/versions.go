package cluster

import (
	"reflect"
	"strconv"
)

// Command versions. Version 1 added removeNode, 3 items, and 4 the creators of items and mixes.
const (
	tableVersion  = 2 // added entries
	changeVersion = 5 // added Node.ChangeRoom, resetClock and linkTable
	// From statedVersion on, a command states the version that it needs; see neededVersion.
	statedVersion = 6

	// commandVersion is the version of this node. Raise it only for the first new field after a release.
	commandVersion = statedVersion
	// oldestPeerVersion is the oldest version that can share a cluster with this node.
	oldestPeerVersion = changeVersion
)

// Schemas of the state. A state keeps baseSchema until a command of version 2 or later is applied.
const (
	oldSchema  = 1 // still read
	baseSchema = 2 // packs owners
)

// schemaOf returns the schema of a state that holds data of a version from 2 on.
func schemaOf(version int) uint64 { return uint64(version) + 1 }

// versionOfSchema returns the command version that a node needs to hold a state.
func versionOfSchema(schema uint64) int {
	if schema <= baseSchema {
		return 0
	}
	return int(schema) - 1
}

// logFlags covers every logFlag. The remaining bits hold raft's own type.
const logFlags = 0xf8

// logFlag returns the bit that marks the log entries of a version. An older node then refuses
// to open the log, where it would otherwise skip the command. All stated versions share the last bit.
func logFlag(version int) byte {
	if version < tableVersion {
		return 0
	}
	return 0x80 >> (min(version, statedVersion) - tableVersion)
}

// needs returns the command version that introduced k.
func (k kind) needs() int {
	for version, last := range [...]kind{unrevoke, removeNode, updateRoomV2, updateRoomV3, putEntryV4, putEntryV5} {
		if k <= last {
			return version
		}
	}
	return statedVersion
}

// needs returns the version that a node needs to apply c.
func (c *command) needs() int { return max(c.kind.needs(), int(c.stated)) }

// neededVersion returns the highest tag since:"N" among the fields that are set in a command's
// body, at any depth, or 0. Every field that is added to a stored type has that tag, so that an
// older node refuses the write instead of dropping the field.
func neededVersion(body reflect.Value) (version int) {
	body = reflect.Indirect(body)
	switch body.Kind() {
	case reflect.Slice:
		for i := 0; body.Type().Elem().Kind() == reflect.Struct && i < body.Len(); i++ {
			version = max(version, neededVersion(body.Index(i)))
		}
	case reflect.Struct:
		for field, value := range body.Fields() {
			isStored := field.IsExported() || field.Anonymous
			if isStored && !value.IsZero() {
				since, _ := strconv.Atoi(field.Tag.Get("since")) // 0 without the tag
				version = max(version, since, neededVersion(value))
			}
		}
	default:
	}
	return version
}
