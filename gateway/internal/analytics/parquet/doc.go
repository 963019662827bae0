// Package parquet exports analytics events as Parquet files, to a directory or to S3.
//
// Events wait in a queue on disk and then take three steps, each of which can be repeated
// after a crash:
//
//  1. The oldest events are encoded as a batch: a local directory with one file per date.
//     Renaming the directory fixes the names and contents of the files.
//  2. The events are removed from the queue. The batch's name says which they are.
//  3. Each file is copied to the store and deleted, and then the directory is.
//
// Every event therefore ends up in exactly one file. An Exporter has one goroutine, which
// takes these steps for one batch at a time.
package parquet
