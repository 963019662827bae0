package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

type clusterView struct {
	ID     string   `json:"id"`
	Leader string   `json:"leader"`
	Quorum bool     `json:"quorum"`
	Voters []string `json:"voters"`
}

type nodeView struct {
	ID        string  `json:"id"`
	URL       string  `json:"url"`
	Region    string  `json:"region"`
	State     string  `json:"state"`
	Reporting bool    `json:"heard"` // a heartbeat arrived recently
	Inc       uint64  `json:"inc"`   // incarnation; changes when the node restarts
	Load      float64 `json:"load"`  // 0 to 1
	Rooms     int     `json:"rooms"`
	Sessions  int     `json:"sessions"`
}

func (a *apiClient) status(ctx context.Context, stdout io.Writer) error {
	clusterBody, err := a.call(ctx, http.MethodGet, "/v1/cluster", nil)
	if err != nil {
		return err
	}
	nodes, err := a.call(ctx, http.MethodGet, "/v1/nodes?limit=1000", nil)
	if err != nil {
		return err
	}
	var c clusterView
	var list struct {
		Items []nodeView `json:"items"`
	}
	if err := errors.Join(json.Unmarshal(clusterBody, &c), json.Unmarshal(nodes, &list)); err != nil {
		return &statusError{statusNotRun, fmt.Errorf("read the node's response: %w", err)}
	}
	if a.JSON {
		err = json.NewEncoder(stdout).Encode(map[string]json.RawMessage{"cluster": clusterBody, "nodes": nodes})
	} else {
		err = writeStatus(stdout, &c, list.Items)
	}
	if err == nil && !c.Quorum {
		return &statusError{statusFailed, errors.New("no majority of the voters is reachable: rooms cannot be opened or moved")}
	}
	return err
}

func writeStatus(stdout io.Writer, c *clusterView, nodes []nodeView) error {
	slices.SortFunc(nodes, func(a, b nodeView) int { return strings.Compare(a.ID, b.ID) })
	rows := [][]string{{"NODE", "STATE", "ROLE", "LOAD", "ROOMS", "SESSIONS", "URL"}}
	for _, n := range nodes {
		role := "member"
		if slices.Contains(c.Voters, n.ID) {
			role = "voter"
		}
		if n.ID == c.Leader {
			role = "leader"
		}
		state := n.State
		if !n.Reporting && state != "dead" { // without a quorum, no node is declared dead
			state += ", silent"
		}
		rows = append(rows, []string{n.ID, state, role, fmt.Sprintf("%.0f %%", n.Load*100), strconv.Itoa(n.Rooms), strconv.Itoa(n.Sessions), n.URL})
	}
	if slices.ContainsFunc(nodes, func(n nodeView) bool { return n.Region != "" }) {
		rows[0] = slices.Insert(rows[0], 1, "REGION")
		for i, n := range nodes {
			rows[i+1] = slices.Insert(rows[i+1], 1, cmp.Or(n.Region, "-"))
		}
	}
	return writeColumns(stdout, rows)
}
