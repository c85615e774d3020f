package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"muster/cmd/muster/cli"
)

// formsAnnotation holds the usage line and summary of each form of a command.
const formsAnnotation = "forms"

// form is one way to call a command, such as `cluster webhook --remove NAME`. It has its own arguments and flags.
type form struct {
	*cobra.Command
	selector string // the Boolean flag that selects the form; if empty, its arguments and flags do
}

// mergeForms makes c a command that runs the first of the forms that matches its command line.
func mergeForms(c *cobra.Command, summary string, forms []form) {
	if c.Runnable() {
		own := *c
		forms = slices.Insert(forms, 0, form{Command: &own})
		c.Long, c.Example, c.PreRun, c.PreRunE = "", "", nil, nil
	}
	c.ResetFlags()
	c.SetGlobalNormalizationFunc(c.GlobalNormalizationFunc())
	c.Short = summary
	mergeFlags(c, forms)
	describeForms(c, forms)
	var chosen *cobra.Command
	c.Args = func(c *cobra.Command, args []string) (err error) {
		chosen, err = chooseForm(c, forms, args)
		return err
	}
	c.RunE = func(_ *cobra.Command, args []string) error {
		if chosen.PreRun != nil {
			chosen.PreRun(chosen, args)
		} else if chosen.PreRunE != nil {
			if err := chosen.PreRunE(chosen, args); err != nil {
				return err
			}
		}
		return chosen.RunE(chosen, args)
	}
	c.ValidArgsFunction = func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		for _, f := range forms {
			if f.selector == selectorOf(c, forms) && f.ValidArgsFunction != nil {
				return f.ValidArgsFunction(c, args, begun)
			}
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

// preferForms removes the older subcommand for which an argument would be mistaken, as in `webhook --remove test`.
func preferForms(root *cobra.Command, args []string) {
	c, _, _ := root.Find(args) // cobra reports an unknown command later
	if !c.Hidden || c.Parent().Annotations[formsAnnotation] == "" {
		return
	}
	if slices.ContainsFunc(args, func(arg string) bool {
		name, isFlag := strings.CutPrefix(arg, "--")
		return isFlag && c.Flag(name) == nil && c.Parent().Flag(name) != nil
	}) {
		c.Parent().RemoveCommand(c)
	}
}

// selectorOf returns the selector that is set, or "".
func selectorOf(c *cobra.Command, forms []form) string {
	for _, f := range forms {
		if flag := c.Flags().Lookup(f.selector); flag != nil && flag.Value.String() == "true" {
			return f.selector
		}
	}
	return ""
}

// chooseForm returns a copy of c that has the flags and functions of the matching form.
func chooseForm(c *cobra.Command, forms []form, args []string) (_ *cobra.Command, mismatch error) {
	for _, f := range forms {
		if f.selector != selectorOf(c, forms) {
			continue
		}
		chosen := *c
		chosen.Args, chosen.PreRun, chosen.PreRunE, chosen.RunE = f.Args, f.PreRun, f.PreRunE, f.RunE
		chosen.ResetFlags()
		chosen.Flags().AddFlagSet(f.Flags())
		chosen.Flags().AddFlagSet(c.InheritedFlags())
		var err error
		c.Flags().VisitAll(func(given *pflag.Flag) {
			if own := chosen.Flags().Lookup(given.Name); own != nil {
				own.Changed = own.Changed || given.Changed
			} else if given.Changed && given.Name != f.selector {
				err = fmt.Errorf("`%s` has no flag --%s: see `%s --help`", f.usage(c), given.Name, c.CommandPath())
			}
		})
		parseErr := chosen.Flags().Parse(append([]string{"--"}, args...)) // so that Flags().Args returns them
		switch err = cmp.Or(err, parseErr, chosen.ValidateArgs(args)); {
		case err == nil:
			return &chosen, cmp.Or(chosen.ValidateRequiredFlags(), chosen.ValidateFlagGroups())
		case mismatch == nil:
			mismatch = err
		default:
			mismatch = fmt.Errorf("%w\nand for `%s`: %w", mismatch, f.usage(c), err)
		}
	}
	return nil, cmp.Or(mismatch, cobra.NoArgs(c, args), pflag.ErrHelp)
}

func (f form) usage(c *cobra.Command) string {
	usage := c.CommandPath()
	if f.selector != "" {
		usage += " --" + f.selector
	}
	return usage + strings.TrimPrefix(f.Use, f.Name())
}

// mergeFlags gives c the selectors, and a flag for each name that its forms use.
func mergeFlags(c *cobra.Command, forms []form) {
	for _, f := range forms {
		if f.selector == "dry-run" {
			cli.AddDryRunFlag(c)
		} else if f.selector != "" && c.Flags().Lookup(f.selector) == nil {
			c.Flags().Bool(f.selector, false, strings.ToLower(f.Short[:1])+f.Short[1:])
		}
		f.Flags().VisitAll(func(own *pflag.Flag) {
			if merged := c.Flags().Lookup(own.Name); merged != nil {
				merged.Value = bothValues{merged.Value, own.Value}
				return
			}
			merged := *own
			merged.Usage, merged.Annotations = describeFlag(forms, own.Name), maps.Clone(own.Annotations)
			maps.DeleteFunc(merged.Annotations, func(key string, _ []string) bool { // the form checks these itself
				return strings.Contains(key, "required") || strings.Contains(key, "exclusive")
			})
			c.Flags().AddFlag(&merged)
			if complete, ok := f.GetFlagCompletionFunc(own.Name); ok {
				_ = c.RegisterFlagCompletionFunc(own.Name, complete) // cannot fail: the flag is new
			}
		})
	}
}

// describeFlag joins a flag's descriptions, and names the selectors that each of them needs.
func describeFlag(forms []form, name string) string {
	var usages []string
	selectors := map[string][]string{}
	for _, f := range forms {
		if own := f.Flags().Lookup(name); own != nil && !own.Hidden {
			if selectors[own.Usage] == nil {
				usages = append(usages, own.Usage)
			}
			selectors[own.Usage] = append(selectors[own.Usage], f.selector)
		}
	}
	for i, usage := range usages {
		if needed := selectors[usage]; len(needed) < len(forms) && !slices.Contains(needed, "") {
			usages[i] = "with --" + strings.Join(slices.Compact(needed), " or --") + ": " + usage
		}
	}
	return strings.Join(usages, "; ")
}

// bothValues sets the flags of two forms, because it is not yet known which form will run.
type bothValues struct {
	pflag.Value
	other pflag.Value
}

func (v bothValues) Set(text string) error { return cmp.Or(v.Value.Set(text), v.other.Set(text)) }

// describeForms adds the usage, description and examples of each form to the help.
func describeForms(c *cobra.Command, forms []form) {
	c.Long, c.Annotations = cmp.Or(c.Long, c.Short+"."), map[string]string{}
	for _, f := range forms {
		entry := fmt.Sprintf("%s\n  %s.\n", f.usage(c), f.Short)
		c.Annotations[formsAnnotation] += entry
		c.Long += "\n\n" + strings.TrimSpace(entry+"  "+strings.NewReplacer("\n\n", "\n  ", "\n", "\n  ").Replace(f.Long))
		c.Example = strings.Trim(c.Example+"\n"+f.Example, "\n")
	}
	if c.HasSubCommands() && slices.ContainsFunc(forms, func(f form) bool {
		return f.selector == "" && strings.Contains(f.Use, " ") && !strings.Contains(f.Use, " --")
	}) {
		c.Long += "\n\nPut -- before an argument that is also a verb, such as list or set."
	}
}
