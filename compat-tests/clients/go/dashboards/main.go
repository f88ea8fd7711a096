// Reads dashboards with Grafana's own types, and prints what Grafana does not know: a field, the
// type of a value, a panel, a data source. What is left out has Grafana's default.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/cog/variants"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/heatmap"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/statetimeline"
	"github.com/grafana/grafana-foundation-sdk/go/table"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

const leftOut = "required field is missing from input"

// source is where data come from: a variable, so that the user can choose.
type source struct{ Type, Uid string }

type board struct {
	Templating struct {
		List []struct {
			Name, Type string
			Datasource *source
			Query      any
		}
	}
	Panels []panel
}

type panel struct {
	Title, Type string
	Datasource  source
	FieldConfig json.RawMessage
	Targets     []json.RawMessage
	// A collapsed row contains its panels.
	Panels []panel
}

// withoutRows replaces each row with its panels.
func withoutRows(panels []panel) []panel {
	var all []panel
	for _, one := range panels {
		if one.Type == "row" {
			all = append(all, one.Panels...)
		} else {
			all = append(all, one)
		}
	}
	return all
}

func main() {
	// Only what is used: all that there are take long to compile.
	known := cog.NewRuntime()
	known.RegisterDataqueryVariant(prometheus.VariantConfig())
	known.RegisterPanelcfgVariant(heatmap.VariantConfig())
	known.RegisterPanelcfgVariant(stat.VariantConfig())
	known.RegisterPanelcfgVariant(statetimeline.VariantConfig())
	known.RegisterPanelcfgVariant(table.VariantConfig())
	known.RegisterPanelcfgVariant(timeseries.VariantConfig())
	status := 0
	for _, file := range os.Args[1:] {
		text, err := os.ReadFile(file)
		if err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		for _, complaint := range complaints(text) {
			fmt.Printf("%s: %v\n", file, complaint)
			status = 1
		}
	}
	os.Exit(status)
}

func complaints(text []byte) cog.BuildErrors {
	var found cog.BuildErrors
	check := func(where string, err error) {
		if err != nil {
			found = append(found, cog.MakeBuildErrors(where, err)...)
		}
	}
	check("dashboard", new(dashboard.Dashboard).UnmarshalJSONStrict(text))
	var shown board
	check("dashboard", json.Unmarshal(text, &shown))
	chosen := map[source]bool{}
	for _, variable := range shown.Templating.List {
		if kind, is := variable.Query.(string); is && variable.Type == "datasource" {
			chosen[source{kind, "$" + variable.Name}] = true
		} else if variable.Datasource == nil || !chosen[*variable.Datasource] {
			check(variable.Name, fmt.Errorf("nobody chooses %v", variable.Datasource))
		}
	}
	for _, panel := range withoutRows(shown.Panels) {
		if _, is := cog.ConfigForPanelcfgVariant(panel.Type); !is {
			check(panel.Title, fmt.Errorf("%q is no panel that is known here", panel.Type))
		}
		if !chosen[panel.Datasource] {
			check(panel.Title, fmt.Errorf("nobody chooses %v", panel.Datasource))
		}
		// The whole dashboard was not as strict with these.
		check(panel.Title, new(dashboard.FieldConfigSource).UnmarshalJSONStrict(panel.FieldConfig))
		for _, target := range panel.Targets {
			query, err := cog.StrictUnmarshalDataquery(target, panel.Datasource.Type)
			check(panel.Title, err)
			if _, is := query.(variants.UnknownDataquery); is {
				check(panel.Title, fmt.Errorf("%q is no data source", panel.Datasource.Type))
			}
		}
	}
	return slices.DeleteFunc(found, func(one *cog.BuildError) bool { return one.Message == leftOut })
}
