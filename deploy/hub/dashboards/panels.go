package main

import (
	"strings"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/common"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/table"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

// board is a dashboard: a row of numbers, and below it graphs and tables in pairs.
type board struct {
	title   string
	numbers []number
	panels  []panel
}

// number is red outside of least to most, and while nobody tells it.
type number struct {
	title, query string
	least, most  float64
}

// panel is a graph with a line for each series, named by legend; without a legend it is a table
// with a row for each series, whose value stands in the column of that name.
type panel struct {
	title, query, unit, legend, column string
}

// Grafana's grid is 24 wide.
const width, numberHeight, panelHeight = 24, 4, 8

var source = common.DataSourceRef{Type: new("prometheus"), Uid: new("${datasource}")}

func (b board) file() string { return strings.ToLower(b.title) + ".json" }

//nolint:staticcheck // the classic model is the one that Grafana before 12 reads, too
func (b board) build() (dashboard.Dashboard, error) {
	d := dashboard.NewDashboardBuilder("Tripod / "+b.title).Uid("tripod-"+strings.ToLower(b.title)).Tags([]string{"tripod"}).
		Time("now-3h", "now").Refresh("30s").Tooltip(dashboard.DashboardCursorSyncCrosshair).
		WithVariable(dashboard.NewDatasourceVariableBuilder("datasource").Label("Prometheus").Type("prometheus")).
		Link(dashboard.NewDashboardLinkBuilder("Tripod").Type(dashboard.DashboardLinkTypeDashboards).Tags([]string{"tripod"}).KeepTime(true).IncludeVars(true))
	for i, n := range b.numbers {
		d.WithPanel(n.stat().Id(uint32(1 + i)).Span(width / uint32(len(b.numbers))))
	}
	for i, p := range b.panels {
		if id := uint32(1 + len(b.numbers) + i); p.legend == "" {
			d.WithPanel(p.table().Id(id))
		} else {
			d.WithPanel(p.graph().Id(id))
		}
	}
	built, err := d.Build()
	if err == nil {
		built.Links[0].Placement = nil // the builder's default hides the links in a menu
		built.Templating.List[0].Refresh = new(dashboard.VariableRefreshOnDashboardLoad)
	}
	return built, err
}

func target(query string) *prometheus.DataqueryBuilder {
	return prometheus.NewDataqueryBuilder().RefId("A").Datasource(source).Expr(query)
}

func (n number) stat() *stat.PanelBuilder {
	steps := []dashboard.Threshold{{Color: "red"}, {Color: "green", Value: &n.least}}
	if n.most != unbounded {
		steps = append(steps, dashboard.Threshold{Color: "red", Value: new(n.most + 1)})
	}
	return stat.NewPanelBuilder().Title(n.title).Height(numberHeight).Datasource(source).WithTarget(target(n.query).Instant()).
		NoValue("unknown").Decimals(0).ColorMode(common.BigValueColorModeBackground).GraphMode(common.BigValueGraphModeNone).Orientation(common.VizOrientationAuto).
		ReduceOptions(common.NewReduceDataOptionsBuilder().Calcs([]string{"lastNotNull"})).
		Thresholds(dashboard.NewThresholdsConfigBuilder().Mode(dashboard.ThresholdsModeAbsolute).Steps(steps))
}

func (p panel) graph() *timeseries.PanelBuilder {
	return timeseries.NewPanelBuilder().Title(p.title).Span(width / 2).Height(panelHeight).Datasource(source).
		WithTarget(target(p.query).Range().LegendFormat(p.legend)).Unit(p.unit).Min(0).
		Tooltip(common.NewVizTooltipOptionsBuilder().Mode(common.TooltipDisplayModeMulti).Sort(common.SortOrderDescending)).
		Legend(common.NewVizLegendOptionsBuilder().ShowLegend(true).DisplayMode(common.LegendDisplayModeList).Placement(common.LegendPlacementBottom))
}

func (p panel) table() *table.PanelBuilder {
	options := map[string]any{"excludeByName": map[string]bool{"Time": true, "Value": p.column == ""}}
	t := table.NewPanelBuilder().Title(p.title).Span(width / 2).Height(panelHeight).Datasource(source).
		WithTarget(target(p.query).Instant().Format(prometheus.PromQueryFormatTable)).NoValue("none").Filterable(true).
		Footer(common.NewTableFooterOptionsBuilder().Show(false).Reducer([]string{"sum"}))
	if p.column != "" {
		options["renameByName"] = map[string]string{"Value": p.column}
		t.OverrideByName(p.column, []dashboard.DynamicConfigValue{{Id: "unit", Value: p.unit}}).
			SortBy([]cog.Builder[common.TableSortByFieldState]{common.NewTableSortByFieldStateBuilder().DisplayName(p.column).Desc(p.unit != yesNo)})
	}
	return t.WithTransformation(dashboard.DataTransformerConfig{Id: "organize", Options: options})
}
