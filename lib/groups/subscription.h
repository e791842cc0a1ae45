// File: groups/subscription.h
//
// Resolves a regular expression to topics. The syntax is RE2's, as in Kafka: "(orders|mails)-.*" subscribes to all
// topics whose whole name matches, including those created later.
//
// Clients choose the regular expressions, and clusters have many topics, so the time is bounded in two ways. RE2 never
// backtracks: a name costs at most its length times the size of the regex. And a search runs in slices of a few
// milliseconds, between which the coordinator does other work. Most searches need one slice, because they scan only the
// range of names that can match.
//
// One thread at a time.
#ifndef QUORATE_GROUPS_SUBSCRIPTION_H_
#define QUORATE_GROUPS_SUBSCRIPTION_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "quorate/metadata.h"

namespace quorate::groups {

// InvalidArgument says why the regular expression is invalid, or that it is too large.
absl::Status CheckExpression(const std::string& expression);

class TopicSearch {
 public:
  // `expression` must have passed CheckExpression.
  TopicSearch(const std::string& expression, MetadataImagePtr image);
  ~TopicSearch();
  TopicSearch(const TopicSearch&) = delete;
  TopicSearch& operator=(const TopicSearch&) = delete;

  // Scans the next slice of names. False: more remain.
  bool Continue();
  [[nodiscard]] int slices() const { return slices_; }
  [[nodiscard]] const MetadataImagePtr& image() const { return image_; }
  // The matching names, ascending, once the search is complete.
  [[nodiscard]] const std::vector<std::string>& found() const { return found_; }

 private:
  struct Pattern;  // keeps RE2 out of this header
  const std::unique_ptr<const Pattern> pattern_;
  const MetadataImagePtr image_;
  std::string next_;  // the first name not yet scanned
  std::vector<std::string> found_;
  int slices_ = 0;
};

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_SUBSCRIPTION_H_
