package validate

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/resource"
)

// validateExecutor performs the executor checks that LAUNCH and LAUNCH_GROUP have in common. The argument resErr is the
// error from parsing the executor's resources, or nil. Mesos: src/master/validation.cpp, executor::validate and
// executor::internal::validate.
func (p *LaunchContext) validateExecutor(e *mesos.ExecutorInfo, res resource.Set, resErr error) error {
	id, framework := e.GetExecutorId().GetValue(), e.GetFrameworkId().GetValue()
	if err := cmp.Or(
		validateExecutorType(e),
		prefixed("'ExecutorInfo.executor_id': ", ID(id)),
		require(e.GetShutdownGracePeriod().GetNanoseconds() >= 0, "ExecutorInfo's 'shutdown_grace_period' must be non-negative"),
		prefixed("Executor's `CommandInfo` is invalid: ", validateCommand(e.GetCommand())),
		prefixed("Executor's `ContainerInfo` is invalid: ", validateContainer(e.GetContainer())),
		prefixed("Executor is invalid: ", validateCPUClassLabel(e.GetLabels())),
	); err != nil {
		return err
	}
	if framework != p.Framework {
		return mesos.Errorf("ExecutorInfo has an invalid FrameworkID (Actual: %s vs Expected: %s)", framework, p.Framework)
	}
	if err := validateUse("Executor", res, resErr); err != nil {
		return err
	}
	if old := p.Executors[id]; old != nil {
		if fields := differingFields(old.Info, e); len(fields) > 0 {
			return mesos.Errorf("ExecutorInfo is not compatible with existing ExecutorInfo with same ExecutorID '%s': %s differ",
				id, strings.Join(fields, ", "))
		}
	}
	return nil
}

// differingFields returns the names of the fields that differ between two messages of the same type. It omits the
// values, because they may be secrets and must not appear in a status message.
func differingFields(a, b proto.Message) []string {
	var names []string
	x, y := a.ProtoReflect(), b.ProtoReflect()
	for fields, i := x.Descriptor().Fields(), 0; i < fields.Len(); i++ {
		f := fields.Get(i)
		if x.Has(f) != y.Has(f) || !x.Get(f).Equal(y.Get(f)) {
			names = append(names, "'"+string(f.Name())+"'")
		}
	}
	return names
}

func validateExecutorType(e *mesos.ExecutorInfo) error {
	switch c := e.GetContainer(); e.GetType() {
	case mesos.ExecutorInfo_DEFAULT:
		return cmp.Or(
			require(e.Command == nil, "'ExecutorInfo.command' must not be set for 'DEFAULT' executor"),
			require(c == nil || c.GetType() == mesos.ContainerInfo_MESOS, "'ExecutorInfo.container.type' must be 'MESOS' for 'DEFAULT' executor"),
			require(c.GetMesos().GetImage() == nil, "'ExecutorInfo.container.mesos.image' must not be set for 'DEFAULT' executor"),
		)
	case mesos.ExecutorInfo_CUSTOM:
		return require(e.Command != nil, "'ExecutorInfo.command' must be set for 'CUSTOM' executor")
	}
	return nil
}
