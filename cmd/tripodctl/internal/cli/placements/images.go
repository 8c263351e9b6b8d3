package placements

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

type placedImage struct {
	Placement string `json:"placement"`
	v1alpha1.PlacementImage
}

// NewImagesCommand returns `tripodctl images`.
func NewImagesCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "images [NAMESPACE/PLACEMENT]",
		Short: "Show whether images are trusted, and whether each target cluster could pull them",
		Long: `Show whether images are trusted, and whether each target cluster could pull them.

Only the Placements to which an ImagePolicy applies are checked. Exit code 2 means that a current
image is not verified, or has the state Missing, Differs or Unknown in a cluster.`,
		Example: `  tripodctl images
  tripodctl images pay/ledger`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: completion.FirstArg(completion.Placement),
		RunE: func(cmd *cobra.Command, args []string) error {
			namespace, name, _ := strings.Cut(strings.Join(args, ""), "/")
			if len(args) > 0 && (namespace == "" || name == "") {
				return fmt.Errorf("%q is not NAMESPACE/PLACEMENT. Run `tripodctl images` to list the images of all Placements", args[0])
			}
			all, err := conn.Placements(cmd.Context(), namespace)
			if err != nil {
				return fmt.Errorf("cannot list the Placements: %w", err)
			}
			all = slices.DeleteFunc(all, func(p v1alpha1.Placement) bool { return name != "" && p.Name != name })
			if name != "" && len(all) == 0 {
				return fmt.Errorf("Placement %s does not exist. Run `tripodctl list placements` to list the existing ones", args[0])
			}
			return printImages(cmd.OutOrStdout(), format, all)
		},
	}
	output.Flag(c, &format, "table", "json")
	return c
}

func printImages(w io.Writer, format string, placements []v1alpha1.Placement) (err error) {
	all := []placedImage{}
	for _, p := range placements {
		for _, image := range p.Status.Images {
			all = append(all, placedImage{p.Namespace + "/" + p.Name, image})
		}
	}
	switch {
	case format == "json":
		err = output.JSON(w, all)
	case len(all) == 0:
		_, err = fmt.Fprintln(w, "No image has been checked. An administrator enables the checks with an ImagePolicy.")
	default:
		err = printImageTable(w, all)
	}
	if err == nil && slices.ContainsFunc(all, placedImage.needsAttention) {
		return exit.ErrNotReady
	}
	return err
}

func (i placedImage) needsAttention() bool {
	unavailable := slices.ContainsFunc(i.Targets, func(t v1alpha1.ImageTargets) bool {
		return slices.Contains([]v1alpha1.ImageState{v1alpha1.ImageMissing, v1alpha1.ImageAtRisk, v1alpha1.ImageDiffers, v1alpha1.ImageUnknown}, t.State)
	})
	return i.Usage == v1alpha1.ImageCurrent && (unavailable || i.Trust != "" && i.Trust != v1alpha1.ImageVerified)
}

func printImageTable(w io.Writer, all []placedImage) error {
	var rows [][]string
	var details strings.Builder
	for _, i := range all {
		trust := cmp.Or(string(i.Trust), "-")
		if i.Blocked {
			trust += " (blocked)"
		}
		if i.Message != "" {
			fmt.Fprintf(&details, "\n%s\n", output.OneLine(fmt.Sprintf("image %s of %s: %s", i.Image, i.Placement, i.Message)))
		}
		var states []string
		for _, t := range i.Targets {
			states = append(states, fmt.Sprintf("%s: %s", t.State, strings.Join(t.Clusters, ", ")))
			if t.Message != "" {
				fmt.Fprintf(&details, "\n%s\n", output.OneLine(fmt.Sprintf("image %s in %s: %s", i.Image, strings.Join(t.Clusters, ", "), t.Message)))
			}
		}
		digest := fmt.Sprintf("%.19s", cmp.Or(i.Digest, "-"))
		rows = append(rows, []string{i.Placement, output.OneLine(i.Image), string(i.Usage), digest, trust, cmp.Or(strings.Join(states, "; "), "-")})
	}
	if err := output.Table(w, []string{"PLACEMENT", "IMAGE", "USAGE", "DIGEST", "TRUST", "CLUSTERS"}, rows); err != nil {
		return err
	}
	_, err := io.WriteString(w, details.String())
	return err
}
