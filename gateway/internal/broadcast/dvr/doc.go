// Package dvr stores the programs of rooms, and serves it for rewinding, replay and clips (ADR 95).
//
// A room's segmenter cuts its frames into pieces of about six seconds. The owner appends them to
// a chunk, which holds up to five minutes in a media file and an index. A chunk stays on that node,
// or moves to the object store. Its name summarizes it, so that listing the directories of the
// nodes and the store yields the timeline, and no node keeps a list of chunks in memory.
//
// These terms go from the largest to the smallest:
//
//	series     all that a room stores from the time at which its dvr is turned on
//	generation one run of a segmenter, which another node can continue
//	stream     a generation with its audience, as URLs name it
//	span       pieces of a stream that follow each other without a loss
//	segment    the pieces that a playlist lists as one file
//
// An order is a record in the registry that someone has asked for a deletion.
//
//	supervisor keeps a generation running for each live room, and reports their states
//	writer     appends a room's pieces to its open chunk
//	disk       holds this node's chunks
//	retention  sweeps the disk, and keeps it within the size limit
//	uploader   moves closed chunks to the store, which storeExpiry sweeps
//	policy     decides every deletion by the registry, and deleter carries it out (ADR 96)
//	ownership  marks the store's prefix, so that installations spare each other's chunks
//	announcer  tells the cluster which video only this node holds
//	lister     lists the chunks of all nodes and of the store
//	fetcher    reads them
//	View       shows a caller the spans, playlists and clips that it may see
package dvr
