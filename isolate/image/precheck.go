package image

import (
	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// Precheck returns an error if every node would reject the container, regardless of the node's settings. Otherwise it
// returns the container, extended with the volumes that its Docker parameters define. It does no I/O.
func Precheck(c *mesos.ContainerInfo) (*mesos.ContainerInfo, error) {
	name := c.GetMesos().GetImage().GetDocker().GetName()
	if c.GetDocker() != nil && c.GetType() == mesos.ContainerInfo_DOCKER {
		c, name = proto.CloneOf(c), c.GetDocker().GetImage()
		if _, err := parseDockerInfo(c); err != nil {
			return nil, err
		}
	}
	if name == "" {
		return c, nil
	}
	_, err := origin{}.parse(name, nil)
	return c, err
}
