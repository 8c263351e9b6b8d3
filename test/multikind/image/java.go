package image

import (
	"context"
	"runtime"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"tripod.dev/tripod/test/toolbox/debian"
)

// JavaReference is the image that Java makes.
const JavaReference = "tripod.dev/java:17"

// Java makes an image whose JVM runs a source file, with HikariCP and pgJDBC on the class path.
func (b Builder) Java(ctx context.Context) (Archive, error) {
	const jars, home = "/usr/share/java/", "/usr/lib/jvm/java-17-openjdk-" + runtime.GOARCH
	return b.build(ctx, packageImage{
		reference: JavaReference, set: debian.JavaImage,
		adapt: func(root string) error { return b.addUsers(ctx, root, "", "") },
		finish: func(files v1.Layer) (v1.Image, error) {
			return assemble(files, v1.Config{Env: []string{"PATH=" + home + "/bin",
				"CLASSPATH=" + jars + "HikariCP.jar:" + jars + "postgresql.jar:" + jars + "slf4j-api.jar:" + jars + "slf4j-nop.jar"}})
		},
	})
}
