package rollup

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"go.etcd.io/bbolt"
)

const (
	// maxRooms is the number of rooms that a node tells apart per day. Further ones count as "(other)".
	maxRooms = 10_000

	// A commit only appends to the journal, because the rows of a day are large. These limits
	// decide when the journal is added to the rows.
	maxJournalRecords = 600
	maxJournalBytes   = 512 << 10

	// rowsFillPercent suits keys that are mostly added in order.
	rowsFillPercent = 0.9
)

// write adds a batch to the file. If toRows is set, it leaves the journals empty.
func (s *Store) write(tx *bbolt.Tx, b *batch, toRows bool) error {
	for node := range b.nodes {
		if _, err := createOrigin(tx, node+"/"+s.file.id); err != nil {
			return err
		}
	}
	origins, err := allOrigins(tx)
	if err != nil {
		return err
	}
	for _, o := range origins {
		node, file := o.names()
		records, size := o.journalSize()
		if file != s.file.id || b.nodes[node] == nil && (!toRows || records == 0) {
			continue
		}
		if version, ok := b.versions[node]; ok && version == o.version {
			continue // a commit can take effect although its last sync fails
		}
		// With the time in the version, a file that was restored from a backup overtakes its copies.
		o.version = max(o.version+1, s.cfg.Now().UnixMicro())
		if b.nodes[node] != nil {
			b.versions[node] = o.version
		}
		if toRows || records >= maxJournalRecords || int64(size+b.size) > min(maxJournalBytes, s.cfg.MaxSize/64) {
			err = s.writeRows(o, b.nodes[node])
		} else {
			err = o.appendJournal(records, b.nodes[node], s.sorter)
		}
		if err := cmp.Or(err, o.save()); err != nil {
			return err
		}
	}
	return nil
}

func (o *origin) journalSize() (records, size int) {
	c := o.journal.Cursor()
	for k, v := c.First(); k != nil; k, v = c.Next() {
		records, size = records+1, size+len(v)
	}
	return records, size
}

func (o *origin) appendJournal(sequence int, added cells, sorter *stepSorter) error {
	var record, scratch []byte
	for key, cell := range added {
		scratch = key.labels.encode(scratch[:0])
		record = appendField(appendInt(record, key.minute), scratch)
		scratch = cell.encode(scratch[:0], sorter)
		record = appendField(record, scratch)
	}
	o.journal.FillPercent = 1
	return o.journal.Put(binary.BigEndian.AppendUint32(nil, uint32(sequence)), appendChecksum(record))
}

// rowChanges holds the sums to add to rows, by row and by encoded labels.
type rowChanges map[rowKey]map[string]*sums

func (c rowChanges) add(key rowKey, l labels, added *sums) {
	if c[key] == nil {
		c[key] = map[string]*sums{}
	}
	var scratch [64]byte
	entry(c[key], string(l.encode(scratch[:0]))).add(added)
}

// writeRows adds the journal and further cells to the rows, and empties the journal.
func (s *Store) writeRows(o *origin, added cells) error {
	journal, damaged := cells{}, 0
	damagedRecords := o.readJournal(func(minute int64, labels, sums []byte) {
		if entry(journal, cellKey{minute, decodeLabels(labels)}).addEncodedWithSteps(sums) != nil {
			damaged++
		}
	})
	changes := o.changesFor(s.retention().minutesFrom, journal, added)
	keys := slices.SortedFunc(maps.Keys(changes), func(a, b rowKey) int {
		return cmp.Or(cmp.Compare(a.table, b.table), cmp.Compare(a.minute, b.minute), cmp.Compare(a.room, b.room))
	})
	o.rows.FillPercent = rowsFillPercent
	for _, key := range keys {
		encoded := key.encode()
		row, intact := mergeRow(o.rows.Get(encoded), changes[key], o.version, s.sorter)
		if !intact {
			damaged++
		}
		if err := cmp.Or(o.rows.Put(encoded, row), o.markDay(key.minute, o.version)); err != nil {
			return err
		}
	}
	s.reportDamagedRows(damaged + damagedRecords)
	o.rowsVersion = o.version
	if err := o.bucket.DeleteBucket([]byte(journalBucket)); err != nil {
		return err
	}
	_, err := o.bucket.CreateBucket([]byte(journalBucket))
	return err
}

// changesFor distributes cells over the tables. It leaves out the minutes before minutesFrom.
func (o *origin) changesFor(minutesFrom int64, sources ...cells) rowChanges {
	changes, days := rowChanges{}, cells{}
	rooms := map[int64]map[string]bool{} // by day
	for _, source := range sources {
		for key, cell := range source {
			day, room := dayOf(key.minute), key.labels[roomLabel]
			if rooms[day] == nil {
				rooms[day] = o.roomsOf(day)
			}
			if !rooms[day][room] && len(rooms[day]) >= maxRooms {
				room = otherKey
			}
			rooms[day][room] = true
			key.labels[roomLabel] = room
			entry(days, cellKey{day, key.labels}).add(cell)
			if key.minute >= max(minutesFrom, o.minutesFrom) {
				key.labels[roomLabel] = ""
				changes.add(rowKey{minuteDetails, key.minute, room}, key.labels, cell)
			}
		}
	}
	for key, cell := range days {
		changes.add(rowKey{dayTotals, key.minute, ""}, labels{}, cell)
		for i, label := range key.labels {
			var only labels
			only[i] = label
			changes.add(rowKey{dayByLabel + table(i), key.minute, ""}, only, cell)
		}
		room := key.labels[roomLabel]
		key.labels[roomLabel] = ""
		changes.add(rowKey{dayDetails, key.minute, room}, key.labels, cell)
	}
	return changes
}

func (o *origin) roomsOf(day int64) map[string]bool {
	rooms := map[string]bool{}
	prefix := rowKey{dayDetails, day, ""}.encode()
	c := o.rows.Cursor()
	for k, _ := c.Seek(prefix); bytes.HasPrefix(k, prefix); k, _ = c.Next() {
		rooms[string(k[rowPrefixSize:])] = true
	}
	return rooms
}

// mergeRow returns a row with the sums of old, which may be nil, and added, which it consumes.
// If old is damaged, intact is false and its sums are left out.
func mergeRow(old []byte, added map[string]*sums, version int64, sorter *stepSorter) (row []byte, intact bool) {
	row = appendInt(make([]byte, 0, len(old)+48*len(added)), version)
	d := verified(old)
	d.int()
	for d.more() {
		labels, encoded := d.bytes(), d.bytes()
		if cell := added[string(labels)]; cell == nil {
			row = appendField(appendField(row, labels), encoded)
		} else if cell.addEncodedWithSteps(encoded) != nil {
			d.fail()
		}
	}
	var scratch []byte
	for labels, cell := range added {
		scratch = cell.encode(scratch[:0], sorter)
		row = appendField(appendField(row, labels), scratch)
	}
	return appendChecksum(row), old == nil || d.err == nil
}
