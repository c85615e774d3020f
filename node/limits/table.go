package limits

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"muster/offers/registry"
	"muster/offers/tenant"
)

// Limit is one row of the table. An amount of 0 is not enforced.
type Limit struct {
	Name string
	Unit Unit
	Kind Kind

	Share   int64 // of each group
	PerUser bool  // the share is that of each user instead
	Total   int64 // deployers cannot add more once the whole cluster uses this much
	Reserve int64 // what admins can add beyond Total

	Remedy string // "$" stands for the group or user
}

// Unit is the unit of a limit's amounts.
type Unit int

// The units.
const (
	Count Unit = iota
	Bytes
	DiskPercent // of the leader's disk; usage is measured in bytes
)

// Kind is what happens when a limit is reached.
type Kind int

// The kinds.
const (
	Rejects   Kind = iota
	Evicts         // the largest consumer loses its oldest record; being full is not a problem
	AdminOnly      // only admins create the objects, up to Total
	Aggregate      // has no shares, because other rows limit what a group adds to it
)

// MaxUserData is the size of the table of users that nodes accept, in bytes.
const MaxUserData = 2 << 20

const removeServices = "see `muster service list`, and remove unused services with `muster service rm SERVICE`"

const expireImages = "list old tags with `muster image expire $ --tags '*' --keep 10`, narrow the pattern to those " +
	"that you no longer need, and delete them with --yes"

// The limits. A share must never be lowered, because a group may already use all of it.
var (
	ImageNames = &Limit{Name: "image names", Share: 1000, Total: 3500, Reserve: 500, Remedy: expireImages}
	ImageData  = &Limit{
		Name: "image data", Unit: DiskPercent, Share: 40, Total: 70, Remedy: expireImages,
	}
	Secrets = &Limit{
		Name: "secrets", Share: 10_000, Total: 30_000, Reserve: 2000,
		Remedy: "see `muster secret list`, and remove unused ones with `muster secret rm NAME`",
	}
	Configs = &Limit{
		Name: "configs", Share: 10_000, Total: 30_000, Reserve: 2000,
		Remedy: "see `muster config list`, and remove unused ones with `muster config rm NAME`",
	}
	SecretData = &Limit{
		Name: "secret and config data", Unit: Bytes, Share: 128 << 20, Total: 288 << 20, Reserve: 32 << 20,
		Remedy: "see `muster config list`, and remove large items with `muster config rm NAME` or `muster secret rm NAME`",
	}
	// Definitions includes versions, runs and releases.
	Definitions = &Limit{
		Name: "service and job data", Unit: Bytes, Share: 96 << 20, Total: 320 << 20,
		Remedy: "remove unused services and jobs with `muster service rm SERVICE` and `muster job rm JOB`",
	}
	ServicePorts = &Limit{
		Name: "service ports", Share: 4000, Total: 9500, Remedy: removeServices,
	}
	NodePorts = &Limit{
		Name: "published and fixed ports", Share: 20_000, Total: 60_000, Remedy: removeServices,
	}
	VirtualIPs = &Limit{
		Name: "virtual IPs", Share: 20_000, Total: 60_000, Remedy: removeServices,
	}
	// ExposedHosts limits the ingress's certificates.
	ExposedHosts = &Limit{
		Name: "exposed hosts", Share: 5000, Total: 15_000, Remedy: removeServices,
	}
	Variables = &Limit{
		Name: "framework variables", Unit: Bytes,
		Share: registry.MaxPrincipalBytes, Total: registry.MaxTotalBytes - 8<<20, Reserve: 8 << 20,
		Remedy: "as the framework's user, delete unused variables with DELETE /muster/v1/variables",
	}
	Frameworks = &Limit{
		Name: "frameworks", Share: tenant.MaxFrameworks,
		Remedy: "see `muster framework list`, and remove unused ones with `muster framework rm FRAMEWORK`",
	}
	Subgroups = &Limit{
		Name: "subgroups with settings", Share: 200, Remedy: "remove unused ones with `muster group rm GROUP`",
	}
	Silences = &Limit{
		Name: "silences", Share: 100, PerUser: true,
		Remedy: "see `muster cluster silence list`, and remove some with `muster cluster silence rm ID`",
	}
	Tokens = &Limit{
		Name: "tokens", Share: 50, PerUser: true,
		Remedy: "see `muster user token list`, and revoke unused ones with `muster user token rm ID`",
	}

	FrameworkData = &Limit{
		Name: "framework data", Unit: Bytes, Kind: Aggregate, Total: registry.MaxFrameworkBytes, Remedy: Frameworks.Remedy,
	}
	// ReplicatedState is the largest Raft snapshot that a node accepts. Its usage omits the lists of members and agents.
	ReplicatedState = &Limit{
		Name: "replicated state", Unit: Bytes, Kind: Aggregate, Total: 1 << 30, Remedy: Definitions.Remedy,
	}

	AuditRecords       = &Limit{Name: "audit records", Kind: Evicts, Share: 5000, PerUser: true, Total: 15_000}
	FailedAuditRecords = &Limit{Name: "audit records of failures", Kind: Evicts, Share: 1000, PerUser: true, Total: 3000}
	WorkerAuditRecords = &Limit{Name: "unverified audit records", Kind: Evicts, Total: 2000}
	TaskFailures       = &Limit{Name: "output of failed tasks", Unit: Bytes, Kind: Evicts, Total: 4 << 20}

	Users = &Limit{
		Name: "users", Kind: AdminOnly, Total: 1000, Remedy: "remove unused ones with `muster user rm NAME`",
	}
	UserData = &Limit{Name: "user and token data", Unit: Bytes, Kind: AdminOnly, Total: MaxUserData, Remedy: Tokens.Remedy}
	Groups   = &Limit{
		Name: "groups with settings", Kind: AdminOnly, Total: 1000, Remedy: "remove unused ones with `muster group rm GROUP`",
	}
	JoinTokens = &Limit{
		Name: "join tokens", Kind: AdminOnly, Total: registry.MaxTokens, Remedy: "remove unused ones with `muster token rm ID`",
	}
	Webhooks = &Limit{
		Name: "webhooks", Kind: AdminOnly, Total: 10, Remedy: "remove unused ones with `muster cluster webhook rm NAME`",
	}
	SSOUsers = &Limit{
		Name: "single sign-on users", Kind: AdminOnly, Total: 2000,
		Remedy: "see `muster user sso list`, and narrow the rules; users count until 25 hours after their removal",
	}
	SSOProviders = &Limit{
		Name: "single sign-on providers", Kind: AdminOnly, Total: 10,
		Remedy: "remove unused ones with `muster user sso rm NAME`",
	}
	CSIVolumes = &Limit{
		Name: "CSI volumes", Kind: AdminOnly, Total: 10_000, Remedy: "remove unused ones with `muster volume csi rm NAME`",
	}
)

// Table lists all limits, in the order of the manual.
var Table = []*Limit{
	ImageNames, ImageData, Secrets, Configs, SecretData, Definitions, ServicePorts, NodePorts, VirtualIPs, ExposedHosts,
	Variables, Frameworks, Subgroups, Silences, Tokens, FrameworkData, ReplicatedState,
	AuditRecords, FailedAuditRecords, WorkerAuditRecords, TaskFailures,
	Users, UserData, Groups, JoinTokens, Webhooks, SSOUsers, SSOProviders, CSIVolumes,
}

func (u Unit) format(amount int64) string {
	switch u {
	case Bytes:
		return humanize.IBytes(uint64(amount))
	case DiskPercent:
		return fmt.Sprint(amount, "%")
	}
	return humanize.Comma(amount)
}
