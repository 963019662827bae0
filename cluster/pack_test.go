package cluster

import (
	"bytes"
	"encoding/json"
	"testing"

	"go.etcd.io/bbolt"
)

// Schema 1 stores owners as JSON, and its log holds claims as JSON.
func TestOldSchemaIsRead(t *testing.T) {
	m := newMachine(t, nil)
	applied(t, m, entry(t, 1, 0, joinNode, Request{}, Member{Node: "a", Voter: "v"}))
	old := Owner{Room: "room", Node: "a", Incarnation: 1, Epoch: 1}
	err := m.current.db.Update(func(tx *bbolt.Tx) error {
		text, err := json.Marshal(old)
		if err != nil {
			return err
		}
		if err := tx.Bucket(ownerBucket).Put([]byte("room"), append([]byte{recordFormat}, text...)); err != nil {
			return err
		}
		return putUint(tx, schemaKey, oldSchema)
	})
	if err != nil {
		t.Fatal(err)
	}
	current := newMachine(t, nil)
	if err := current.adopt(bytes.NewReader(persist(t, m))); err != nil {
		t.Fatal(err)
	}
	n := &Node{machine: current}
	if got, ok := n.Owner("room"); !ok || got != old {
		t.Errorf("got %+v %t, want %+v", got, ok, old)
	}
	got := applied(t, current, entry(t, 2, 0, claimRoom, Request{}, claimBody{"other", "a", 1}))[0] // by value: JSON
	if got.Owner == nil || got.Owner.Epoch != 2 {
		t.Errorf("got %+v, want the JSON claim to be applied", got)
	}
	n.read(func(tx *bbolt.Tx) {
		if v := getUint(tx, schemaKey); v != baseSchema {
			t.Errorf("got schema %d, want %d: older versions must not read it", v, baseSchema)
		}
	})
}

func FuzzPacked(f *testing.F) {
	f.Add((&Owner{"room", "n1", 7, 1 << 40, "n2"}).pack(nil))
	f.Add((&claimBody{"room", "n1", 7}).pack(nil))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01, 'x'})
	f.Fuzz(func(t *testing.T, b []byte) {
		var o, again Owner
		if o.unpack(b) && (!again.unpack(o.pack(nil)) || again != o) {
			t.Errorf("got %+v, want %+v", again, o)
		}
		var c, same claimBody
		if c.unpack(b) && (!same.unpack(c.pack(nil)) || same != c) {
			t.Errorf("got %+v, want %+v", same, c)
		}
	})
}
