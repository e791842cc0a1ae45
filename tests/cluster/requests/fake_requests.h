// A fake of the Requests interface, through which protocol handlers send their requests. A test registers one function
// for each request type. That function returns the response.
//
//   FakeRequests requests;
//   requests.On<controller::CreateTopicsRequest>([&](const auto& request, const CallContext&) {
//     return controller::CreateTopicsResponse{…};   // or an absl::Status
//   });
#ifndef QUORATE_TESTS_CLUSTER_REQUESTS_FAKE_REQUESTS_H_
#define QUORATE_TESTS_CLUSTER_REQUESTS_FAKE_REQUESTS_H_

#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "cluster/requests/requests.h"
#include "quorate/status.h"

namespace quorate::requests {

class FakeRequests final : public Requests {
 public:
  template <typename Request>
  void On(std::function<absl::StatusOr<ResponseTo<Request>>(const Request&, const CallContext&)> answer) {
    answers_[TagOf<Request>()] = [answer = std::move(answer)](
                                     const void* request,
                                     const CallContext& context) -> absl::StatusOr<std::shared_ptr<void>> {
      absl::StatusOr<ResponseTo<Request>> response = answer(*static_cast<const Request*>(request), context);
      if (!response.ok()) return response.status();
      return std::make_shared<ResponseTo<Request>>(*std::move(response));
    };
  }

  [[nodiscard]] MetadataImagePtr Image() const override { return image; }
  void FreshImage(const CallContext&, Done<requests::FreshImage> done) override {
    std::move(done)(requests::FreshImage{image, stale});
  }
  [[nodiscard]] Leadership leadership() const override { return leads; }

  MetadataImagePtr image = MetadataImage::Empty();
  bool stale = false;
  Leadership leads;

 private:
  void Send(const void* tag, std::shared_ptr<const void> request, const CallContext& context,
            Done<std::shared_ptr<void>> done) override {
    const auto found = answers_.find(tag);
    if (found == answers_.end()) {
      std::move(done)(MakeError(Reason::kNoLeader, Outcome::kNotApplied, "the test has no answer to this request"));
    } else {
      std::move(done)(found->second(request.get(), context));
    }
  }

  std::map<const void*, std::function<absl::StatusOr<std::shared_ptr<void>>(const void*, const CallContext&)>> answers_;
};

}  // namespace quorate::requests

#endif  // QUORATE_TESTS_CLUSTER_REQUESTS_FAKE_REQUESTS_H_
