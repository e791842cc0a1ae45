// File: quorate/consensus.h
//
// The consensus layer in one header: the same state on every member. Write a StateMachine, open a QuorumMember, and
// call its Write and Read.
//
// Link quorate::member for OpenTcp and CreateTcp, quorate::service for QuorumMember::Open and ProposalClient::Create,
// and quorate::multiraft for QuorumHost. The state machines on SQLite and RocksDB have their own headers and targets.
#ifndef QUORATE_CONSENSUS_H_
#define QUORATE_CONSENSUS_H_

#include "quorate/backup.h"
#include "quorate/blocking.h"
#include "quorate/disk_state_machine.h"
#include "quorate/log_sinks.h"
#include "quorate/member_service.h"
#include "quorate/persistent_map.h"
#include "quorate/proposal_client.h"
#include "quorate/quorum_host.h"
#include "quorate/quorum_member.h"
#include "quorate/quorum_recovery.h"
#include "quorate/state_machine.h"
#include "quorate/status.h"
#include "quorate/version.h"

#endif  // QUORATE_CONSENSUS_H_
