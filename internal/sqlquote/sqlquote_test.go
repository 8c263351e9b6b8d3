package sqlquote

import "testing"

func TestQuotesAndBackslashesStayText(t *testing.T) {
	for got, want := range map[string]string{
		PostgresLiteral("it's"):            `'it''s'`,
		PostgresLiteral("a\\'\nb"):         `E'a\\''\nb'`,
		PostgresIdentifier(`a"b`, "c.d"):   `"a""b"."c.d"`,
		ConnInfoValue(`a\' host=b`):        `'a\\\' host=b'`,
		MySQLLiteral("x\\'\ny"):            `'x\\''\ny'`,
		MySQLIdentifier("a`b", "accounts"): "`a``b`.`accounts`",
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
