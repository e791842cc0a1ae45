# metadata: records, the immutable image that they make, and who is told about it.
quorate_proto(records_proto PROTOS quorate/v1/records.proto)

quorate_room(metadata
  SOURCES configs_section.cc deleted_topics_section.cc digest.cc cluster_sections.cc image.cc image_builder.cc image_check.cc
          image_snapshot.cc losses_section.cc partition_codec.cc partition_state.cc placement_section.cc raft_groups.cc
          record_codec.cc records.cc replay_batch.cc security_sections.cc worker_ids_section.cc terms_section.cc topics_section.cc topics_state.cc
  DEPENDS quorate::base absl::btree absl::function_ref
  PRIVATE_DEPENDS quorate::records_proto)
