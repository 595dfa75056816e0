// SPDX-License-Identifier: Apache-2.0

package autoscalertest

// empty makes a struct a message, whose fields the protobuf library takes from their tags.
type empty struct{}

func (*empty) Reset()         {}
func (*empty) String() string { return "" }
func (*empty) ProtoMessage()  {}

// Node is an ExternalGrpcNode.
type Node struct {
	empty
	ProviderID string `protobuf:"bytes,1,opt,name=providerID,proto3"`
	Name       string `protobuf:"bytes,2,opt,name=name,proto3"`
}

// Instance is a machine of a node group.
type Instance struct {
	empty
	ID     string          `protobuf:"bytes,1,opt,name=id,proto3"`
	Status *InstanceStatus `protobuf:"bytes,2,opt,name=status,proto3"`
}

// InstanceStatus has the State 1 for running, 2 for creating, and 3 for deleting.
type InstanceStatus struct {
	empty
	State int32          `protobuf:"varint,1,opt,name=instanceState,proto3"`
	Error *InstanceError `protobuf:"bytes,2,opt,name=errorInfo,proto3"`
}

// InstanceError counts only if it has a Code.
type InstanceError struct {
	empty
	Code    string `protobuf:"bytes,1,opt,name=errorCode,proto3"`
	Message string `protobuf:"bytes,2,opt,name=errorMessage,proto3"`
}

type group struct {
	empty
	ID  string `protobuf:"bytes,1,opt,name=id,proto3"`
	Min int32  `protobuf:"varint,2,opt,name=minSize,proto3"`
	Max int32  `protobuf:"varint,3,opt,name=maxSize,proto3"`
}

type groups struct {
	empty
	Groups []*group `protobuf:"bytes,1,rep,name=nodeGroups,proto3"`
}

type nodesOf struct {
	empty
	Nodes []*Node `protobuf:"bytes,1,rep,name=nodes,proto3"`
	ID    string  `protobuf:"bytes,2,opt,name=id,proto3"`
}

type size struct {
	empty
	Size int32  `protobuf:"varint,1,opt,name=size,proto3"`
	ID   string `protobuf:"bytes,2,opt,name=id,proto3"`
}

type instances struct {
	empty
	Instances []*Instance `protobuf:"bytes,1,rep,name=instances,proto3"`
}

type template struct {
	empty
	Bytes []byte `protobuf:"bytes,2,opt,name=nodeBytes,proto3"`
}
