package cellsim

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// columnType has an expression for a value, in which v is an integer.
type columnType struct{ name, value string }

var keyTypes = []columnType{
	{"integer", "v"}, {"bigint", "v * 1000000007::bigint - 5000000000"}, {"smallint", "v"}, {"numeric(12)", "v"}, {"numeric(19)", "9500000000000000000 + v"},
	{"text", "'账\\' || v"}, {"varchar(34)", "'XX00' || v"}, {"char(19)", "v"}, {"uuid", "md5(v::text)"}, {"account_number", "v"}, {"iban", "'DE' || v"},
}

var valueTypes = []columnType{
	{"boolean", "v % 2 = 0"}, {"bigint", "v"}, {"numeric", "v / 7.0"}, {"numeric(12,2)", "v / 3.0"}, {"real", "v / 7.0"}, {"float8", "1e-300 / (v + 0.5)"},
	{"money", "v / 4.0"}, {"text", `E'a\t"b",\\ ''\n' || v`}, {"text", "(SELECT string_agg(md5((v + i)::text), '') FROM generate_series(1, 300) i)"},
	{"char(5)", "v % 100"}, {"bytea", `'\x00ff'::bytea || int4send(v)`}, {"varbit", "v::bit(12)"}, {"uuid", "md5(v::text)"},
	{"date", "date '0001-01-01' - v"}, {"timetz", "timetz '12:00+08' + v * interval '1 s'"}, {"timestamp", "timestamp '2026-03-08' + v * interval '1.5 ms'"},
	{"timestamptz", "to_timestamp(1800000000 + v / 8.0)"}, {"interval", "make_interval(0, -v, 0, v, -v)"}, {"json", `'{"a":  "\u0000", "a": ' || v || '}'`},
	{"jsonb", "jsonb_build_object('v', v, 'n', 1.50)"}, {"xml", "'<a>' || v || '</a>'"}, {"inet", "inet '10.0.0.0' + v"}, {"macaddr", "lpad(to_hex(v), 12, '0')"},
	{"point", "point(v, 0.1)"}, {"box", "box(point(v, 1), point(0, 0))"}, {"tsvector", "to_tsvector('simple', 'word ' || v)"},
	{"integer[]", "'[0:1]={' || v || ',NULL}'"}, {"text[]", "ARRAY[['a,', NULL], ['{', v::text]]"}, {"tstzrange", "tstzrange(to_timestamp(v), NULL)"},
	{"int4multirange", "int4multirange(int4range(v, v + 2))"}, {"mood", "(enum_range(NULL::mood))[1 + v % 2]"}, {"mood[]", "ARRAY['sad']"},
	{"pair", "ROW(v, to_timestamp(v))"}, {"account_number", "v"}, {"citext", "'Ab' || v"}, {"hstore", "hstore('k', v::text)"}, {"ltree", "'a.b' || v"},
}

const generatedPreamble = `CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE EXTENSION ltree; CREATE TYPE mood AS ENUM ('sad', 'ok');
CREATE TYPE pair AS (n int, at timestamptz); CREATE DOMAIN account_number AS bigint CHECK (VALUE >= 0); CREATE DOMAIN iban AS varchar(34);
CREATE FUNCTION count_changes() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.changes := NEW.changes + 1; RETURN NEW; END';
CREATE TABLE kinds (id int PRIMARY KEY); INSERT INTO kinds VALUES (0), (1), (2);
`

// randomSchema is a schema with a table owners, and tables whose rows belong to an owner.
type randomSchema struct {
	*rand.Rand
	key    columnType
	tables []randomTable
	ddl    string
}

type randomTable struct {
	name    string
	columns []string
	types   []columnType
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func (s *randomSchema) percent(p int) bool { return s.IntN(100) < p }

func (s *randomSchema) add(format string, args ...any) { s.ddl += fmt.Sprintf(format, args...) + ";\n" }

func newRandomSchema(seed uint64) *randomSchema {
	s := &randomSchema{Rand: rand.New(rand.NewPCG(seed, 69)), ddl: generatedPreamble}
	s.key = pick(s.Rand, keyTypes...)
	s.add("CREATE TABLE owners (owner_id %s PRIMARY KEY)", s.key.name)
	for i := range 1 + s.IntN(3) {
		s.addTable(fmt.Sprintf(pick(s.Rand, "t%d", `"Table %d"`, `"it's $$ %d"`), i))
	}
	return s
}

func (s *randomSchema) addTable(name string) {
	t, part := randomTable{name: name}, func(suffix string) string { return fmt.Sprint("part_", len(s.tables), suffix) }
	definition := fmt.Sprintf("dropped int, owner_id %s NOT NULL%s, n int NOT NULL, kind int REFERENCES kinds, changes int NOT NULL DEFAULT 0",
		s.key.name, pick(s.Rand, "", " REFERENCES owners ON DELETE CASCADE"))
	for i := range 1 + s.IntN(5) {
		t.columns, t.types = append(t.columns, fmt.Sprintf(pick(s.Rand, "c%d", `"Column ""%d"""`), i)), append(t.types, pick(s.Rand, valueTypes...))
		definition += ", " + t.columns[i] + " " + t.types[i].name
	}
	if s.percent(15) {
		definition += ", doubled int GENERATED ALWAYS AS (2 * n) STORED"
	}
	identity := pick(s.Rand, "PRIMARY KEY", "PRIMARY KEY", "PRIMARY KEY", "PRIMARY KEY", "PRIMARY KEY", "PRIMARY KEY", "PRIMARY KEY", "INDEX", "INDEX", "FULL")
	relations := []string{name}
	if identity != "INDEX" && s.percent(25) {
		s.add("CREATE TABLE %s (%s) PARTITION BY RANGE (n)", name, definition)
		s.add("CREATE TABLE %s PARTITION OF %s FOR VALUES FROM (0) TO (3)", part("a"), name)
		s.add("ALTER TABLE %s DROP dropped; CREATE TABLE %s (LIKE %[1]s INCLUDING GENERATED); ALTER TABLE %[1]s ATTACH PARTITION %[2]s DEFAULT", name, part("b"))
		relations = append(relations, part("a"), part("b"))
	} else {
		s.add("CREATE TABLE %s (%s); ALTER TABLE %[1]s DROP dropped", name, definition)
	}
	switch identity {
	case "PRIMARY KEY":
		s.add("ALTER TABLE %s ADD PRIMARY KEY (%s)", name, pick(s.Rand, "owner_id, n", "n, owner_id"))
	case "INDEX":
		s.add("CREATE UNIQUE INDEX %s ON %s (owner_id, n); ALTER TABLE %[2]s REPLICA IDENTITY USING INDEX %[1]s", part("_index"), name)
	default:
		for _, relation := range relations {
			s.add("ALTER TABLE %s REPLICA IDENTITY FULL", relation)
		}
	}
	if s.percent(25) {
		s.add("CREATE TRIGGER counter BEFORE INSERT OR UPDATE ON %s FOR EACH ROW EXECUTE FUNCTION count_changes()", name)
	}
	if s.percent(15) {
		s.add("ALTER TABLE %s ENABLE ROW LEVEL SECURITY; CREATE POLICY nobody ON %[1]s USING (false)", name)
	}
	if s.percent(4) {
		s.addHazard(name, relations[len(relations)-1])
	}
	s.tables = append(s.tables, t)
}

func (s *randomSchema) addHazard(table, heap string) {
	s.add(strings.NewReplacer("TABLE_", table, "HEAP_", heap).Replace(pick(s.Rand,
		"ALTER TABLE TABLE_ ADD document oid",
		"ALTER TABLE TABLE_ ADD class regclass[]",
		"ALTER TABLE HEAP_ SET UNLOGGED",
		"ALTER TABLE HEAP_ REPLICA IDENTITY NOTHING",
		"ALTER TABLE TABLE_ ADD code int, ADD UNIQUE (code, n)",
		"ALTER TABLE TABLE_ ADD payee "+s.key.name+" REFERENCES owners",
		"CREATE TRIGGER always BEFORE UPDATE ON TABLE_ FOR EACH ROW EXECUTE FUNCTION count_changes(); ALTER TABLE TABLE_ ENABLE ALWAYS TRIGGER always",
	))+"%s", "")
}

func (c columnType) of(v string) string {
	return fmt.Sprintf("(SELECT (%s)::%s FROM (SELECT %s) AS seed(v))", c.value, c.name, v)
}

// insert returns the statements that add the rows from first to last for each of the owners, which are given as a query.
func (s *randomSchema) insert(owners string, first, last int) (statements string) {
	statements = fmt.Sprintf("INSERT INTO owners SELECT %s FROM (%s) AS o(owner) ON CONFLICT DO NOTHING;", s.key.of("owner"), owners)
	for _, t := range s.tables {
		values := []string{s.key.of("owner"), "n", "n % 3"}
		for _, c := range t.types {
			values = append(values, "CASE WHEN (owner + n) % 5 > 0 THEN "+c.of("owner * 100 + n")+" END")
		}
		statements += fmt.Sprintf("INSERT INTO %s (owner_id, n, kind, %s) SELECT %s FROM (%s) AS o(owner), generate_series(%d, %d) n;",
			t.name, strings.Join(t.columns, ", "), strings.Join(values, ", "), owners, first, last)
	}
	return statements
}

// change returns a transaction of one owner. Each step has its own number.
func (s *randomSchema) change(owner, step int) string {
	t := pick(s.Rand, s.tables...)
	i, rows := s.IntN(len(t.columns)), "owner_id = "+s.key.of(fmt.Sprint(owner))
	return pick(s.Rand,
		s.insert(fmt.Sprint("SELECT ", owner), 10+step, 10+step),
		fmt.Sprintf("UPDATE %s SET %s = %s WHERE %s", t.name, t.columns[i], t.types[i].of(fmt.Sprint("n + ", step)), rows),
		fmt.Sprintf("UPDATE %s SET kind = NULL WHERE %s AND n %% 2 = 0", t.name, rows),
		fmt.Sprintf("UPDATE %s SET n = %d WHERE %s AND n = %d", t.name, 1000+step, rows, s.IntN(5)),
		fmt.Sprintf("DELETE FROM %s WHERE %s AND n %% 3 = %d", t.name, rows, s.IntN(3)),
		fmt.Sprintf("DELETE FROM owners WHERE %s", rows))
}
