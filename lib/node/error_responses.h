// File: node/error_responses.h
//
// Builds the responses for a TestCluster's injected errors. The error code goes where a broker would put it, because
// clients look nowhere else: for Produce, for example, in each partition.
//
// Any thread.
#ifndef QUORATE_NODE_ERROR_RESPONSES_H_
#define QUORATE_NODE_ERROR_RESPONSES_H_

#include <vector>

#include "absl/status/status.h"
#include "kafka/handlers.h"
#include "wire/errors.h"

namespace quorate::node {

// Completes a request of any KafkaApi but Metadata. Like a handler, it leaves the exchange alone if it returns an
// error.
absl::Status RespondWithError(kafka::Exchange* exchange, wire::ErrorCode error);

// The Metadata response in `frame`, with `error` in place of each topic's partitions.
std::vector<BufferSlice> WithTopicErrors(const kafka::Call& call, const std::vector<BufferSlice>& frame,
                                         wire::ErrorCode error);

}  // namespace quorate::node

#endif  // QUORATE_NODE_ERROR_RESPONSES_H_
