package mariadb

import (
	"maps"
	"testing"
)

func TestOnlyFloatColumnsOfTheCurrentDatabaseAreCast(t *testing.T) {
	floats := dumpColumns{"`shop`.`a FROM ``b`": {"`f`", "`x FROM ``y```"}}
	r := dumpRewriter{floats: floats, unread: maps.Clone(floats)}
	const query = readRows + "`id`, `f`, `x FROM ``y```, row_start FROM `a FROM ``b` FOR SYSTEM_TIME ALL"

	r.rewrite([]byte(initDB + "other"))
	if got := string(r.rewrite([]byte(query))); got != query || r.checkComplete() == nil {
		t.Errorf("in another database the query becomes %q, and the dump is complete: %t", got, r.checkComplete() == nil)
	}
	r.rewrite([]byte(initDB + "shop"))
	if r.rewrite([]byte(readRows + "* FROM `a FROM ``b`")); r.checkComplete() == nil {
		t.Error("a query that names no column counts as exact")
	}
	want := readRows + "`id`, CAST(`f` AS DOUBLE) AS `f`, CAST(`x FROM ``y``` AS DOUBLE) AS `x FROM ``y```, row_start FROM `a FROM ``b` FOR SYSTEM_TIME ALL"
	if got := string(r.rewrite([]byte(query))); got != want || r.checkComplete() != nil {
		t.Errorf("got %q (%v)\nwant %q", got, r.checkComplete(), want)
	}
}
