package explain

import (
	"fmt"
	"strings"
	"time"

	"muster/offers/allocator"
	"muster/offers/describe"
	"muster/offers/protocol"
)

// reasonPhrases maps each allocator reason to a phrase that completes the sentence "N agents are …".
var reasonPhrases = map[string]string{
	allocator.Due.String():         "about to be offered to it, unless others come first",
	allocator.Taken.String():       "in use or offered, with all that it could have",
	allocator.Inactive.String():    "not offered to anybody",
	allocator.Reserved.String():    "reserved to other roles",
	allocator.Unsuited.String():    "not for what it and the agent understand of each other",
	allocator.Unread.String():      "free only in resources that it does not understand",
	allocator.Limited.String():     "kept back by the limit of a role",
	allocator.Kept.String():        "kept for the guarantees of other roles",
	allocator.TooLittle.String():   "left with less than the least that is offered",
	allocator.Refused.String():     "filtered, because it declined them",
	allocator.Constrained.String(): "excluded by its offer constraints",
	allocator.Unasked.String():     "left to others, as they do not meet what it asked for by REQUEST",
	allocator.Sated.String():       "kept from it until it answers an offer, as it let one expire",
}

// Verdict summarizes the explanation for a role in one or two sentences. It mentions the framework's outstanding offers
// first, and then the finding that affects the most agents.
func Verdict(r *protocol.Explanation_Role) string {
	var out []string
	if o := r.GetOutstanding(); o.GetOffers() > 0 {
		out = append(out, fmt.Sprintf("It has not answered %s with %s, the oldest for %s.", pluralize(int(o.GetOffers()), "offer", "offers"), describe.Resources(o.GetResources()),
			time.Duration(o.GetOldestSeconds()*float64(time.Second)).Round(time.Second)))
	}
	if len(r.GetFindings()) == 0 {
		return strings.Join(out, " ")
	}
	first := r.GetFindings()[0]
	if first.Agents == nil {
		return strings.Join(append(out, "It is offered nothing: "+first.GetDetail()+"."), " ")
	}
	total := 0
	for _, finding := range r.GetFindings() {
		total += int(finding.GetAgents())
	}
	text := fmt.Sprintf("%s %s", pluralize(total, "agent is", "agents are"), reasonPhrases[first.GetReason()])
	if int(first.GetAgents()) < total {
		text = fmt.Sprintf("Of %d agents %s %s", total, pluralize(int(first.GetAgents()), "is", "are"), reasonPhrases[first.GetReason()])
	}
	if first.Detail != nil {
		text += " (" + first.GetDetail() + ")"
	}
	if first.EndsSeconds != nil {
		text += fmt.Sprintf("; the first is offered again in %s", time.Duration(first.GetEndsSeconds()*float64(time.Second)).Round(time.Second))
	}
	return strings.Join(append(out, text+"."), " ")
}

// pluralize formats n followed by the singular or plural phrase.
func pluralize(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprint(n, " ", many)
}
