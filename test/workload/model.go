package workload

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// model is what one client's operations must have left in the database.
type model struct {
	// objects maps "KIND NAME" to a text that the object's definition must contain.
	objects map[string]string
	// rows maps a table to its rows, and a row's column id to its column v.
	rows map[string]map[int]int
}

func newModel() *model {
	return &model{objects: map[string]string{}, rows: map[string]map[int]int{}}
}

func (m *model) clone() *model {
	c := &model{objects: maps.Clone(m.objects), rows: map[string]map[int]int{}}
	for table, rows := range m.rows {
		c.rows[table] = maps.Clone(rows)
	}
	return c
}

func (m *model) addTable(name string, rows map[int]int) {
	m.objects["table "+name], m.rows[name] = "", map[int]int{}
	maps.Copy(m.rows[name], rows)
}

func (m *model) dropTable(name string) {
	delete(m.objects, "table "+name)
	delete(m.rows, name)
}

// names returns the sorted names of the objects of one kind that begin with prefix.
func (m *model) names(kind, prefix string) []string {
	var names []string
	for key := range m.objects {
		if strings.HasPrefix(key, kind+" "+prefix) {
			names = append(names, strings.TrimPrefix(key, kind+" "))
		}
	}
	slices.Sort(names)
	return names
}

// modeled matches the objects that clients create by name, and captures the client's prefix. It
// does not match what a server creates implicitly, such as the index of a primary key.
var modeled = regexp.MustCompile(`^[a-z]+ (c\d+_)[a-z]+\d*$`)

// diff lists where the objects and rows with the given prefix differ from the model.
func (m *model) diff(prefix string, c *Contents) []string {
	var found []string
	for _, key := range slices.Sorted(maps.Keys(m.objects)) {
		if definition, exists := c.Objects[key]; !exists {
			found = append(found, key+" is missing")
		} else if !strings.Contains(definition, m.objects[key]) {
			found = append(found, fmt.Sprintf("%s is %q, which lacks %q", key, definition, m.objects[key]))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(c.Objects)) {
		if _, expected := m.objects[key]; !expected {
			if match := modeled.FindStringSubmatch(key); match != nil && match[1] == prefix {
				found = append(found, key+" is unexpected")
			}
		}
	}
	for _, table := range slices.Sorted(maps.Keys(m.rows)) {
		var want, got []string
		for id, v := range m.rows[table] {
			want = append(want, fmt.Sprint(id, separator, v))
		}
		for _, row := range c.Rows[table] {
			got = append(got, strings.Join(strings.SplitN(row, separator, 3)[:2], separator))
		}
		found = append(found, DiffRows(table, want, got)...)
	}
	return found
}
