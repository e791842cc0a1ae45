// File: quorate/broker.h
//
// The broker layer in one header, with both layers below it. Open a ClusterMember with a KafkaBroker. It serves Kafka
// clients, and a Producer and a Consumer work inside its process.
//
// Link quorate::node.
#ifndef QUORATE_BROKER_H_
#define QUORATE_BROKER_H_

#include "quorate/cluster.h"
#include "quorate/consumer.h"
#include "quorate/kafka_errors.h"
#include "quorate/node.h"
#include "quorate/partition_import.h"
#include "quorate/producer.h"

#endif  // QUORATE_BROKER_H_
