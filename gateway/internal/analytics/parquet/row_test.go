package parquet

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

// writeEvent writes a file with one event, and returns the file and its values by column.
func writeEvent(t *testing.T, e schema.Event) (*parquet.File, map[string]parquet.Value) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "event.parquet")
	f, err := createFile(name)
	must(t, err)
	defer f.out.Close()
	must(t, f.add(&e))
	must(t, f.finish())
	read := openFile(t, name)
	reader := read.RowGroups()[0].Rows()
	defer reader.Close()
	rows := make([]parquet.Row, 1)
	if n, err := reader.ReadRows(rows); n != 1 {
		t.Fatalf("got %d rows and error %v, want one row", n, err)
	}
	values := map[string]parquet.Value{}
	for i, field := range read.Schema().Fields() {
		values[field.Name()] = rows[0][i].Clone()
	}
	return read, values
}

func TestEveryFieldHasAColumn(t *testing.T) {
	t.Parallel()
	var e schema.Event
	want := map[string]string{}
	for field, value := range reflect.ValueOf(&e).Elem().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch value.Kind() {
		case reflect.String:
			value.SetString(name)
		case reflect.Bool:
			value.SetBool(true)
		case reflect.Int32, reflect.Int64:
			value.SetInt(int64(100 + field.Index[0]))
		default:
			value.Set(reflect.ValueOf(midnight))
			want[name] = fmt.Sprint(midnight.UnixMilli())
			continue
		}
		want[name] = fmt.Sprint(value)
	}
	file, got := writeEvent(t, e)
	for name, value := range want {
		if v, ok := got[name]; !ok || v.String() != value {
			t.Errorf("column %s: got %v, want %s; see row.go", name, v, value)
		}
	}
	if len(got) != len(want) {
		t.Errorf("got %d columns, want %d", len(got), len(want))
	}
	for _, c := range file.Metadata().RowGroups[0].Columns {
		if c.MetaData.Codec != format.Zstd {
			t.Errorf("column %v: got the codec %v, want zstd", c.MetaData.PathInSchema, c.MetaData.Codec)
		}
	}
}

func TestUnknownValuesAreNull(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		event schema.Event
		want  string // the optional columns that have a value
	}{
		"start":            {schema.Event{Type: schema.SessionStarted, Protocol: schema.WebRTC}, "protocol"},
		"no media":         {schema.Event{Type: schema.SessionSummary, Protocol: schema.WebRTC}, "protocol duration_ms bytes"},
		"no freeze":        {schema.Event{Type: schema.SessionUsage, Protocol: schema.HLS, PlayedMS: 1}, "protocol duration_ms played_ms freezes freeze_ms"},
		"recording's size": {schema.Event{Type: "recording.ready", Bytes: 1}, "bytes"},
	} {
		c.event.Time = midnight
		file, values := writeEvent(t, c.event)
		var got []string
		for _, field := range file.Schema().Fields() {
			if field.Optional() && !values[field.Name()].IsNull() {
				got = append(got, field.Name())
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got values in %v, want %s", name, got, c.want)
		}
	}
}
