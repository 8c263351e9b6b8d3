package view

import (
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unique"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"

	"tripod.dev/tripod/hub/api/wildcard"
	"tripod.dev/tripod/syncer"
	"tripod.dev/tripod/syncer/rawjson"
)

// Limits of a search's parameters. mostValues is also the width of verdict.missing.
const (
	mostQueryBytes = 8 << 10
	mostValues     = 64
)

// choosers are the parameters that choose objects.
var choosers = []string{"q", "kind", "name", "namespace", "cluster", "region", "center", "node", "status", "image", "owner",
	"condition", "labelSelector", "fieldSelector", "olderThan", "youngerThan"}

// parameters are those of a request, with the first mistake in them.
type parameters struct {
	values url.Values
	err    error
}

// parametersOf refuses unknown names, because a misspelt filter would find too much.
func parametersOf(query string, known ...string) *parameters {
	if len(query) > mostQueryBytes {
		return &parameters{err: apierrors.NewBadRequest(fmt.Sprintf("the query has %d bytes, but the limit is %d. Use fewer or shorter filters",
			len(query), mostQueryBytes))}
	}
	values, err := url.ParseQuery(query)
	if err != nil {
		return &parameters{err: apierrors.NewBadRequest("the URL's query string is invalid: " + err.Error())}
	}
	p := &parameters{values: values}
	for name := range values {
		if !slices.Contains(known, name) && name != "timeout" {
			p.fail(name, "this endpoint has no such parameter. Use one of "+strings.Join(known, ", "))
		}
	}
	return p
}

func (p *parameters) fail(name, remedy string) {
	if p.err == nil {
		p.err = badParameter(name, strings.Join(p.values[name], ","), remedy)
	}
}

// list are the values of a parameter that may be repeated or hold commas, in lower case.
func (p *parameters) list(name string) []string {
	return p.split(name, strings.ToLower(strings.Join(p.values[name], ",")))
}

func (p *parameters) split(name, text string) []string {
	values := strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == '，' || r == ' ' })
	if len(values) > mostValues {
		p.fail(name, fmt.Sprintf("the parameter accepts at most %d values", mostValues))
	}
	return values
}

func (p *parameters) number(name string, absent, most int) int {
	if p.values.Get(name) == "" {
		return absent
	}
	n, err := strconv.Atoi(p.values.Get(name))
	if err != nil || n < 0 || n > most {
		p.fail(name, fmt.Sprintf("the value must be a number from 0 to %d", most))
	}
	return n
}

// born is the second at which an object was created that has the parameter's age at a moment.
func (p *parameters) born(name string, moment time.Time, absent int64) int64 {
	if p.values.Get(name) == "" {
		return absent
	}
	age, ok := parseDuration(p.values.Get(name))
	if !ok {
		p.fail(name, "the value must be an age such as 10m, 2h or 7d")
	}
	return moment.Add(-age).Unix()
}

// criteria are what an object must have to be found. Its texts are in lower case.
type criteria struct {
	words, names, nodes, statuses, images, owners, conditions []string
	labels                                                    labels.Selector
	fields                                                    fields.Requirements
	bornFrom, bornUntil                                       int64
}

// criteria reads the filters of objects; ages count at a moment.
func (p *parameters) criteria(moment time.Time) *criteria {
	c := &criteria{
		words: strings.Fields(strings.ToLower(strings.Join(p.values["q"], " "))),
		names: p.list("name"), nodes: p.list("node"), statuses: p.list("status"), images: p.list("image"), owners: p.list("owner"),
		conditions: p.list("condition"),
		bornFrom:   p.born("youngerThan", moment, math.MinInt64), bornUntil: p.born("olderThan", moment, math.MaxInt64),
	}
	if len(c.words) > mostValues {
		p.fail("q", fmt.Sprintf("a search accepts at most %d words", mostValues))
	}
	var err error
	if c.labels, err = labels.Parse(strings.Join(p.values["labelSelector"], ",")); err != nil {
		p.fail("labelSelector", err.Error())
	}
	if selector, err := fields.ParseSelector(strings.Join(p.values["fieldSelector"], ",")); err != nil {
		p.fail("fieldSelector", err.Error())
	} else {
		c.fields = selector.Requirements()
	}
	if len(c.fields) > mostValues {
		p.fail("fieldSelector", fmt.Sprintf("a field selector accepts at most %d fields", mostValues))
	}
	return c
}

// matcher judges the objects of one kind.
type matcher struct {
	*criteria
	// indexed fields are held beside an object; for the others it is unpacked.
	indexed, unpacked fields.Requirements
	// verdicts are about the traits met so far, and last about those of the object before.
	verdicts map[unique.Handle[traits]]verdict
	last     verdict
	// byCluster is true if the labels select by ClusterName. The verdicts then hold for one cluster.
	byCluster bool
	cluster   string
	buffer    []byte
}

// verdict is what the criteria say of some traits.
type verdict struct {
	of   unique.Handle[traits]
	fits bool
	// missing has a bit for each word that the traits lack.
	missing uint64
}

func (c *criteria) matcher(resource syncer.Resource) *matcher {
	m := &matcher{criteria: c, verdicts: map[unique.Handle[traits]]verdict{}}
	selected, _ := c.labels.Requirements()
	m.byCluster = slices.ContainsFunc(selected, func(r labels.Requirement) bool { return r.Key() == ClusterName })
	for _, required := range c.fields {
		if (objectFields{&object{}}).Has(required.Field) ||
			slices.ContainsFunc(fieldLabels[resource.GroupResource()], func(l fieldLabel) bool { return l.name == required.Field }) {
			m.indexed = append(m.indexed, required)
		} else {
			m.unpacked = append(m.unpacked, required)
		}
	}
	return m
}

// matches judges all that needs no unpacking.
func (m *matcher) matches(o *object) bool {
	if m.byCluster && o.cluster != m.cluster {
		clear(m.verdicts)
		m.cluster, m.last = o.cluster, verdict{}
	}
	if o.traits != m.last.of {
		var known bool
		if m.last, known = m.verdicts[o.traits]; !known {
			m.last = m.judge(o)
			m.verdicts[o.traits] = m.last
		}
	}
	switch {
	case !m.last.fits || o.created < m.bornFrom || o.created > m.bornUntil:
		return false
	case len(m.names) > 0 && !wildcard.Admits(m.names, strings.ToLower(o.key.Name)):
		return false
	case len(m.nodes) > 0 && (o.node == "" || !wildcard.Admits(m.nodes, o.node)):
		return false
	}
	for i, word := range m.words {
		if m.last.missing&(1<<i) != 0 && !o.mentions(word) {
			return false
		}
	}
	for _, required := range m.indexed {
		if !holds(required, objectFields{o}.Get(required.Field)) {
			return false
		}
	}
	return true
}

// matchesUnpacked judges the rest.
func (m *matcher) matchesUnpacked(o *object) bool {
	if len(m.unpacked) == 0 {
		return true
	}
	m.buffer = o.json(m.buffer)
	top, _ := rawjson.Parse(m.buffer) // parse has checked the text
	parsed := map[string]rawjson.Object{}
	return !slices.ContainsFunc(m.unpacked, func(required fields.Requirement) bool { return !holds(required, valueAt(top, required.Field, parsed)) })
}

func holds(required fields.Requirement, value string) bool {
	return (value == required.Value) != (required.Operator == selection.NotEquals)
}

// mentions looks for a word in the name, the namespace, the node and the address.
func (o *object) mentions(word string) bool {
	if hasWord(o.key.Name, word) || strings.Contains(o.key.Namespace, word) {
		return true
	}
	if !strings.Contains(string(o.selectable), word) {
		return false
	}
	for name, value := range o.selectable.all() {
		if (name == fieldNode || name == "status.podIP" || name == "spec.clusterIP") && strings.Contains(value, word) {
			return true
		}
	}
	return false
}

func (c *criteria) judge(o *object) verdict {
	t := o.traits.Value()
	v := verdict{of: o.traits, fits: c.labels.Matches(objectLabels{o}) && wildcard.Admits(c.statuses, strings.ToLower(t.status)) &&
		c.hasImage(t.images) && c.hasOwner(t.owners) && c.hasConditions(t.conditions)}
	for i, word := range c.words {
		if v.fits && !t.mention(word) {
			v.missing |= 1 << i
		}
	}
	return v
}

// mention looks for a word in the labels, also as NAME=VALUE, the owners' names, the images and the status.
func (t traits) mention(word string) bool {
	if hasWord(string(t.images), word) || hasWord(t.status, word) {
		return true
	}
	for _, name := range t.owners.all() {
		if hasWord(name, word) {
			return true
		}
	}
	if !strings.Contains(word, "=") {
		return hasWord(string(t.labels), word)
	}
	for name, value := range t.labels.all() {
		if hasWord(name+"="+value, word) {
			return true
		}
	}
	return false
}

// hasWord ignores the letter case of text.
func hasWord(text, word string) bool { return strings.Contains(strings.ToLower(text), word) }

func (c *criteria) hasImage(images pairs) bool {
	for _, wanted := range c.images {
		for image := range images.all() {
			if wildcard.Match("*"+wanted+"*", strings.ToLower(image)) {
				return true
			}
		}
	}
	return len(c.images) == 0
}

func (c *criteria) hasOwner(owners pairs) bool {
	if len(c.owners) == 0 {
		return true
	}
	for kind, name := range owners.all() {
		if wildcard.Admits(c.owners, strings.ToLower(name)) || wildcard.Admits(c.owners, strings.ToLower(kind+"/"+name)) {
			return true
		}
	}
	return false
}

func (c *criteria) hasConditions(conditions pairs) bool {
	for _, wanted := range c.conditions {
		kind, status, found := strings.Cut(wanted, "=")
		if !found {
			status = "true"
		}
		if has, _ := pairs(strings.ToLower(string(conditions))).lookup(kind); has != status || has == "" {
			return false
		}
	}
	return true
}
