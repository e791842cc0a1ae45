// Gives each host a network namespace with a TUN device, and carries the packets between the devices. The kernel's TCP
// thus meets the delay and the loss, also where the kernel lacks netem.
#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <atomic>
#include <cstring>
#include <fstream>
#include <map>
#include <thread>

#include "absl/strings/str_cat.h"
#include "member_trace.h"
#include "network.h"
#include "posix.h"
#include "quorate/system.h"
#include "sim_world.h"

namespace quorate::bench {
namespace {

constexpr char kTunPath[] = "/dev/net/tun";
constexpr char kTunName[] = "wire";

ifreq DeviceRequest(const char* name) {
  ifreq request = {};
  std::strncpy(request.ifr_name, name, IFNAMSIZ - 1);
  return request;
}

bool ConfigureDevices(const std::string& address) {
  const OwnedFd control(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  const auto set_address = [&](unsigned long which, const char* text) {
    ifreq request = DeviceRequest(kTunName);
    const sockaddr_in value{AF_INET, 0, {inet_addr(text)}, {}};
    std::memcpy(&request.ifr_addr, &value, sizeof(value));
    return ioctl(control.get(), which, &request) == 0;
  };
  const auto bring_up = [&](const char* name) {
    ifreq request = DeviceRequest(name);
    request.ifr_flags = IFF_UP;
    return ioctl(control.get(), SIOCSIFFLAGS, &request) == 0;
  };
  // A long queue loses no burst while the relay waits for a core. Only root may set it.
  ifreq queue = DeviceRequest(kTunName);
  queue.ifr_qlen = 20'000;
  ioctl(control.get(), SIOCSIFTXQLEN, &queue);
  return set_address(SIOCSIFADDR, address.c_str()) && set_address(SIOCSIFNETMASK, "255.255.255.0") &&
         bring_up(kTunName) && bring_up("lo");
}

class PacketNetwork final : public Network {
 public:
  explicit PacketNetwork(const LinkShape& shape) : shape_(shape) {}
  ~PacketNetwork() override {
    stop_ = true;
    if (relay_.joinable()) relay_.join();
  }

  absl::Status Start(int members) {
    absl::Status made;
    // A namespace belongs to a thread, so the caller's stays where it is.
    std::thread([&] {
      for (int host = 0; host <= members && made.ok(); ++host) made = AddHost(host);
    }).join();
    if (made.ok()) relay_ = std::thread([this] { Relay(); });
    return made;
  }

  std::string AddressOf(int host) const override { return absl::StrCat("10.77.0.", host + 1); }
  bool Enter(int host) const override { return setns(spaces_[host].get(), CLONE_NEWNET) == 0; }
  bool SetFault(int host, LinkFault fault) override {
    faulty_ = host;
    fault_ = fault;
    return true;
  }

 private:
  absl::Status AddHost(int host) {
    if (unshare(CLONE_NEWNET) != 0) return absl::ErrnoToStatus(errno, "can't make a network namespace");
    if (!spaces_.emplace_back(open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC)).is_open()) {
      return absl::ErrnoToStatus(errno, "can't open a network namespace");
    }
    const OwnedFd& device = devices_.emplace_back(open(kTunPath, O_RDWR | O_NONBLOCK | O_CLOEXEC));
    ifreq request = DeviceRequest(kTunName);
    request.ifr_flags = IFF_TUN | IFF_NO_PI;
    if (!device.is_open() || ioctl(device.get(), TUNSETIFF, &request) != 0 || !ConfigureDevices(AddressOf(host))) {
      return absl::ErrnoToStatus(errno, "can't make a TUN device");
    }
    return absl::OkStatus();
  }

  [[nodiscard]] bool IsLost(int from, int to, ssize_t bytes) const {
    if (shape_.loss_percent > 0 && Uniform(*SystemRandom()) * 100 < shape_.loss_percent) return true;
    const LinkFault fault = fault_;
    if (from != faulty_ && to != faulty_) return false;
    if (fault == LinkFault::kMtuHole) return from != 0 && to != 0 && bytes > kMtuHoleBytes;
    return fault == LinkFault::kCut || fault == (to == faulty_ ? LinkFault::kDeaf : LinkFault::kMute);
  }

  void TakePackets(int from) {
    constexpr int kHeaderBytes = 20;  // IPv4's header ends with the destination
    char packet[2048];
    for (int i = 0; i < 64; ++i) {
      const ssize_t bytes = read(devices_[from].get(), packet, sizeof(packet));
      if (bytes < kHeaderBytes) return;
      const int to = static_cast<uint8_t>(packet[kHeaderBytes - 1]) - 1;
      if (packet[0] >> 4 != 4 || to < 0 || to >= std::ssize(devices_) || IsLost(from, to, bytes)) continue;
      LinkQueue& queue = queues_[{from, to}];
      const int64_t now = NowNanos();
      if (now < queue.full_until()) continue;
      flying_.emplace(queue.Send(shape_, now, bytes), std::pair(to, std::string(packet, bytes)));
    }
  }

  void Relay() {
    std::vector<pollfd> polled;
    for (const OwnedFd& device : devices_) polled.push_back({device.get(), POLLIN, 0});
    while (!stop_) {
      PollUntil(polled, flying_.empty() ? INT64_MAX : flying_.begin()->first);
      for (int from = 0; from < std::ssize(polled); ++from) {
        if (polled[from].revents != 0) TakePackets(from);
      }
      for (; !flying_.empty() && flying_.begin()->first <= NowNanos(); flying_.erase(flying_.begin())) {
        const auto& [to, packet] = flying_.begin()->second;
        (void)!write(devices_[to].get(), packet.data(), packet.size());
      }
    }
  }

  const LinkShape shape_;
  std::vector<OwnedFd> spaces_;
  std::vector<OwnedFd> devices_;
  std::map<std::pair<int, int>, LinkQueue> queues_;
  std::multimap<int64_t, std::pair<int, std::string>> flying_;  // by arrival: the receiver and the packet
  std::atomic<int> faulty_{0};
  std::atomic<LinkFault> fault_{LinkFault::kNone};
  std::atomic<bool> stop_{false};
  std::thread relay_;
};

}  // namespace

absl::Status PreparePacketNetworks() {
  if (access(kTunPath, R_OK | W_OK) != 0) return absl::ErrnoToStatus(errno, kTunPath);
  const uid_t user = geteuid();
  const gid_t group = getegid();
  if (user != 0 && unshare(CLONE_NEWUSER) == 0) {
    std::ofstream("/proc/self/setgroups") << "deny";
    std::ofstream("/proc/self/uid_map") << user << " " << user << " 1";
    std::ofstream("/proc/self/gid_map") << group << " " << group << " 1";
  }
  return NewPacketNetwork({}, 0).status();
}

absl::StatusOr<std::unique_ptr<Network>> NewPacketNetwork(const LinkShape& shape, int members) {
  auto network = std::make_unique<PacketNetwork>(shape);
  if (absl::Status started = network->Start(members); !started.ok()) return started;
  return network;
}

}  // namespace quorate::bench
