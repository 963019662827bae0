// Package analytics follows sessions and rooms, and describes them in analytics events.
//
// The folders below it define, sum and export the events.
package analytics
