package cluster

import (
	"encoding/binary"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// Raft keeps a follower's entry if the leader's has the same index and term. If a term was used twice,
// the follower would then apply its own entry instead of the leader's, even one that it never knew
// to be committed. So the end of its log is compared too.

// maxTailEntries limits the entries in a greeting.
const maxTailEntries = 256

// tail returns the first entries after the last command that is known to be committed.
func (s *logStore) tail() (entries []entryDigest) {
	after := s.lastCommitted().Index
	// One transaction, because raft may be replacing these entries. It also reports a damaged one.
	_ = s.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(logBucket).Cursor()
		for k, v := c.Seek(indexKey(after + 1)); len(k) == 8 && len(entries) < maxTailEntries; k, v = c.Next() {
			l, err := decodeEntry(binary.BigEndian.Uint64(k), v)
			if err != nil {
				return err
			}
			entries = append(entries, digestOf(&l))
		}
		return nil
	})
	return entries
}

// findReusedTerm returns the index of the first entry of a follower's tail that raft would mistake for
// this leader's, or 0. It also returns 0 if this node does not lead.
func (n *Node) findReusedTerm(tail []entryDigest) uint64 {
	term := n.raft.CurrentTerm()
	if n.raft.State() != raft.Leader {
		return 0
	}
	index := n.store.findReusedTerm(tail, term)
	if n.raft.State() != raft.Leader || n.raft.CurrentTerm() != term { // another leader may have changed the log meanwhile
		return 0
	}
	return index
}

// findReusedTerm compares a tail with the log of the leader of a term, which adds only entries of that term.
func (s *logStore) findReusedTerm(tail []entryDigest, term uint64) uint64 {
	last, err := s.LastIndex()
	if err != nil {
		return 0
	}
	hasDiffered := false
	for _, entry := range tail {
		ownTerm := term
		if entry.Index > last {
			hasDiffered = true
		} else {
			var own raft.Log
			if s.GetLog(entry.Index, &own) != nil { // compacted
				continue
			}
			ownTerm, hasDiffered = own.Term, hasDiffered || digestOf(&own) != entry
		}
		if hasDiffered && entry.Term == ownTerm {
			return entry.Index
		}
	}
	return 0
}
