//go:build e2e

package api_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

const causesIntroduction = `# Causes and errors

Generated from the node's own texts; do not edit. A node serves each entry at ` + "`/problems/NAME`" + `.
[Monitoring](../monitoring.md#troubleshooting) says where to find the cause of a fault.

## Causes of sessions

A cause says what is wrong with a session, or why it has ended.

| cause | what happened | what to do |
|---|---|---|
`

func TestCausesReference(t *testing.T) {
	t.Parallel()
	var page strings.Builder
	page.WriteString(causesIntroduction)
	for _, a := range diagnosis.Advices() {
		remedy := plainText(a.ForPublisher())
		if forViewer := plainText(a.ForViewer()); forViewer != remedy {
			remedy = "**Publisher:** " + remedy + " **Viewer:** " + forViewer
		}
		fmt.Fprintf(&page, "| `%s` | %s | %s |\n", a.Cause, plainText(a.Title), remedy)
	}
	page.WriteString("\n## HTTP errors\n\n| type | status | what happened | what to do |\n|---|---|---|---|\n")
	for _, p := range problem.Types() {
		fmt.Fprintf(&page, "| `%s` | %d | %s | %s |\n", p.Name, p.Status, plainText(p.Title), plainText(p.Remedy))
	}
	testenv.WantGenerated(t, "docs/reference/causes.md", page.String(), *update)
}

// plainText escapes a message for a cell of a table.
func plainText(text string) string {
	return strings.NewReplacer("*", `\*`, "<", `\<`).Replace(oneLine(text))
}

const eventsIntroduction = `# Events

Generated from [openapi.yaml](../../openapi.yaml); do not edit. A room's [event stream](../clients.md#room-events) and [webhooks](../webhooks.md) deliver these events.
A *transient* event has no ` + "`seq`" + `, and reaches only participants. Another stream can ask for those that concern the whole room with ` + "`?transient=true`" + `.

| type | when | data |
|---|---|---|
`

func TestEventsReference(t *testing.T) {
	t.Parallel()
	types := fixture.LoadOpenAPI(t).Components.Schemas["event"].Value.Properties["type"].Value
	described, _ := types.Extensions["x-events"].(map[string]any)
	if len(described) != len(types.Enum) {
		t.Errorf("x-events has %d types, want %d", len(described), len(types.Enum))
	}
	var page strings.Builder
	page.WriteString(eventsIntroduction)
	for _, name := range types.Enum {
		event, ok := described[fmt.Sprint(name)].(map[string]any)
		if !ok {
			t.Errorf("x-events lacks %s", name)
		}
		fmt.Fprintf(&page, "| `%s` | %s | %s |\n", name, event["when"], event["data"])
	}
	testenv.WantGenerated(t, "docs/reference/events.md", page.String(), *update)
}

const roomsIntroduction = "# Room settings\n\nGenerated from [openapi.yaml](../../openapi.yaml); do not edit. " +
	"Change them under *Settings* on the admin page, through the [control API](../control-api.md#create-and-change-a-room), where `null` restores a default, " +
	"or with the flags of [`sluice rooms update`](cli.md#sluice-rooms-update).\n\n| field | values | meaning |\n|---|---|---|\n"

func TestRoomsReference(t *testing.T) {
	t.Parallel()
	var page strings.Builder
	page.WriteString(roomsIntroduction)
	writeSettings(&page, "", fixture.LoadOpenAPI(t).Components.Schemas["roomChange"].Value)
	testenv.WantGenerated(t, "docs/reference/rooms.md", page.String(), *update)
}

// writeSettings writes a row for each field that a client can change.
func writeSettings(page *strings.Builder, prefix string, object *openapi3.Schema) {
	for _, name := range slices.Sorted(maps.Keys(object.Properties)) {
		field := object.Properties[name]
		if strings.HasPrefix(field.Value.Description, "Read-only") {
			continue
		}
		values := strings.NewReplacer("`` or ", "", " or `null`", "", " or null", "").Replace(typeOf(field, map[string]*openapi3.Schema{}))
		if s := field.Value; s.Min != nil && s.Max != nil {
			values = fmt.Sprintf("%.0f to %.0f", *s.Min, *s.Max)
		}
		fmt.Fprintf(page, "| `%s%s` | %s | %s |\n", prefix, name, values, oneLine(field.Value.Description))
		writeSettings(page, prefix+name+".", field.Value)
	}
}
