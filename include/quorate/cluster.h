// File: quorate/cluster.h
//
// The cluster layer in one header, with the consensus layer below it. Open a ClusterMember, and give its topics state
// machines for sharded state, or a DataPlane to divide work.
//
// Link quorate::cluster. It has no gRPC, so a ProposalClient also needs quorate::service.
#ifndef QUORATE_CLUSTER_H_
#define QUORATE_CLUSTER_H_

#include "quorate/admin_client.h"
#include "quorate/cluster_member.h"
#include "quorate/consensus.h"
#include "quorate/data_plane.h"
#include "quorate/metadata.h"
#include "quorate/owner_client.h"
#include "quorate/raft_topics_admin.h"
#include "quorate/sharded_state.h"

#endif  // QUORATE_CLUSTER_H_
