package main

import (
	"cmp"
	"regexp"
	"strings"
)

type alertRule struct {
	Alert       string            `json:"alert"`
	Expr        string            `json:"expr"`
	For         string            `json:"for"`
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
}

var labelTemplate = regexp.MustCompile(`{{ *\$(?:labels\.)?(\w+)[^}]*}}`)

func writeAlerts(p *page, code *source) error {
	var file struct {
		Groups []struct {
			Rules []alertRule `json:"rules"`
		} `json:"groups"`
	}
	if err := code.readYAML("deploy/hub/alerts.yaml", &file); err != nil {
		return err
	}
	p.text("This page lists the rules in [alerts.yaml](../../deploy/hub/alerts.yaml). [Monitoring](../monitoring.md) explains how to load them.")
	p.text("A placeholder such as NAMESPACE stands for the alert's label of that name.")
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			annotation := func(name string) string {
				return labelTemplate.ReplaceAllStringFunc(rule.Annotations[name], func(template string) string {
					return strings.ToUpper(labelTemplate.FindStringSubmatch(template)[1])
				})
			}
			p.heading(2, rule.Alert)
			p.text(p.required(rule.Alert, annotation("summary")) + " " + annotation("description"))
			p.text("Severity: " + rule.Labels["severity"] + ". Fires after: " + cmp.Or(rule.For, "0s") + ".")
			p.block("promql", rule.Expr)
			if runbook := annotation("runbook"); runbook != "" {
				p.text("Runbook: " + runbook)
			}
		}
	}
	return nil
}
