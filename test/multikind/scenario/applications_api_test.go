package scenario

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// webAPI writes and reads keys through an application's own HTTP interface.
type webAPI struct {
	// period is the time between two writes.
	period time.Duration
	signIn func(context.Context, *webClient) error
	write  func(ctx context.Context, c *webClient, key string) error
	// list returns the keys that can be read back completely.
	list func(context.Context, *webClient) ([]string, error)
}

func basicAuth(user, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

type titled struct{ Title string }

func titles(items []titled) (keys []string) {
	for _, item := range items {
		keys = append(keys, item.Title)
	}
	return keys
}

// minifluxAPI creates categories. It uses an API key, because checking a password for each request would keep Miniflux busy.
var minifluxAPI = webAPI{
	period: 200 * time.Millisecond,
	signIn: func(ctx context.Context, c *webClient) error {
		var key struct{ Token string }
		err := c.call(ctx, "POST /v1/api-keys", fmt.Sprintf(`{"description": "%d"}`, time.Now().UnixNano()), &key, "Authorization", basicAuth("admin", "demo-only"))
		c.credential = key.Token
		return err
	},
	write: func(ctx context.Context, c *webClient, key string) error {
		return c.call(ctx, "POST /v1/categories", fmt.Sprintf(`{"title": %q}`, key), nil, "X-Auth-Token", c.credential)
	},
	list: func(ctx context.Context, c *webClient) ([]string, error) {
		var categories []titled
		err := c.call(ctx, "GET /v1/categories", "", &categories, "X-Auth-Token", c.credential)
		return titles(categories), err
	},
}

var javaAPI = webAPI{
	period: 200 * time.Millisecond,
	signIn: func(ctx context.Context, c *webClient) error { return c.call(ctx, "GET /health", "", nil) },
	write: func(ctx context.Context, c *webClient, key string) error {
		return c.call(ctx, "POST /add?"+key, "", nil)
	},
	list: func(ctx context.Context, c *webClient) (keys []string, err error) {
		err = c.call(ctx, "GET /list", "", &keys)
		return keys, err
	},
}

// wikiResponse has the fields of MediaWiki's action API that the client reads. That API reports errors with the status 200.
type wikiResponse struct {
	Error       struct{ Code, Info string }
	Login, Edit struct{ Result string }
	Query       struct {
		Tokens   struct{ LoginToken, CSRFToken string }
		AllPages []titled
	}
}

func callWiki(ctx context.Context, c *webClient, form string) (r wikiResponse, _ error) {
	err := c.call(ctx, "POST /api.php?format=json", form, &r, "Content-Type", "application/x-www-form-urlencoded")
	if err == nil && r.Error.Code != "" {
		err = fmt.Errorf("%s: %s", r.Error.Code, r.Error.Info)
	}
	return r, err
}

// wikiSession is a cookie jar that keeps one session, without the "remember me" token. MediaWiki treats a failed read
// of a session as an expired session. With that token, it would then start a new session with another CSRF token.
type wikiSession []*http.Cookie

func (s wikiSession) Cookies(*url.URL) []*http.Cookie   { return s }
func (wikiSession) SetCookies(*url.URL, []*http.Cookie) {}

// mediaWikiAPI creates pages. It signs in once, so its session must survive every move.
var mediaWikiAPI = webAPI{
	period: time.Second,
	signIn: func(ctx context.Context, c *webClient) error {
		r, err := callWiki(ctx, c, "action=query&meta=tokens&type=login")
		if err == nil {
			r, err = callWiki(ctx, c, "action=login&lgname=Admin&lgpassword=for-tests-only&lgtoken="+url.QueryEscape(r.Query.Tokens.LoginToken))
		}
		if err != nil || r.Login.Result != "Success" {
			return fmt.Errorf("the login ended with %q (%w)", r.Login.Result, err)
		}
		r, err = callWiki(ctx, c, "action=query&meta=tokens")
		if err == nil {
			cookies := c.http.Jar.Cookies(&url.URL{Scheme: "http", Host: c.host, Path: "/"})
			c.http.Jar = wikiSession(slices.DeleteFunc(cookies, func(cookie *http.Cookie) bool { return strings.HasSuffix(cookie.Name, "Token") }))
			c.credential = url.QueryEscape(r.Query.Tokens.CSRFToken)
		}
		return err
	},
	write: func(ctx context.Context, c *webClient, key string) error {
		if r, err := callWiki(ctx, c, "action=edit&assert=user&text=text&title="+key+"&token="+c.credential); err != nil || r.Edit.Result != "Success" {
			return fmt.Errorf("the edit ended with %q (%w)", r.Edit.Result, err)
		}
		return nil
	},
	list: func(ctx context.Context, c *webClient) ([]string, error) {
		r, err := callWiki(ctx, c, "action=query&list=allpages&aplimit=max")
		return titles(r.Query.AllPages), err
	},
}

const giteaRepository = "/api/v1/repos/demo/files"

// giteaAPI attaches files to an issue. Each attachment is a row in the database and a file on the volume.
var giteaAPI = webAPI{
	period: 500 * time.Millisecond,
	signIn: func(ctx context.Context, c *webClient) error {
		var token struct{ SHA1 string }
		err := c.call(ctx, "POST /api/v1/users/demo/tokens", fmt.Sprintf(`{"name": "%d", "scopes": ["all"]}`, time.Now().UnixNano()), &token,
			"Authorization", basicAuth("demo", "for-tests-only"))
		if err != nil {
			return err
		}
		c.credential = "token " + token.SHA1
		created := c.call(ctx, "POST /api/v1/user/repos", `{"name": "files", "auto_init": true}`, nil, "Authorization", c.credential)
		if err := c.call(ctx, "POST "+giteaRepository+"/issues", `{"title": "Files"}`, nil, "Authorization", c.credential); err != nil {
			return fmt.Errorf("%w (creating the repository: %w)", err, created)
		}
		return nil
	},
	write: func(ctx context.Context, c *webClient, key string) error {
		form := fmt.Sprintf("--x\r\nContent-Disposition: form-data; name=attachment; filename=%s.txt\r\n\r\n%[1]s\r\n--x--\r\n", key)
		return c.call(ctx, "POST "+giteaRepository+"/issues/1/assets", form, nil, "Authorization", c.credential, "Content-Type", "multipart/form-data; boundary=x")
	},
	list: func(ctx context.Context, c *webClient) (keys []string, _ error) {
		if err := c.call(ctx, "GET "+giteaRepository+"/raw/README.md", "", nil); err != nil { // This reads the Git repository.
			return nil, err
		}
		var attachments []struct{ UUID string }
		err := c.call(ctx, "GET "+giteaRepository+"/issues/1/assets", "", &attachments)
		for _, a := range attachments {
			var content string
			if err := c.call(ctx, "GET /attachments/"+a.UUID, "", &content); err == nil {
				keys = append(keys, content)
			} else if errors.As(err, new(*url.Error)) { // Only Gitea's answer shows that a file is lost.
				return nil, err
			}
		}
		return keys, err
	},
}
