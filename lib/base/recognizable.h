// File: base/recognizable.h
//
// Finds one of quorate's own classes behind an interface. dynamic_cast can't: it crashes on an object that an
// application has compiled with -fno-rtti. The class lists its live objects instead, so a foreign one is never read.
//
//   class PosixFile final : public Recognizable<PosixFile, File> { … };
//
//   if (PosixFile* own = PosixFile::Recognize(file)) …
//
// Thread-safe. Construction, destruction and Recognize each take a lock.
#ifndef QUORATE_BASE_RECOGNIZABLE_H_
#define QUORATE_BASE_RECOGNIZABLE_H_

#include <set>

#include "base/mutex.h"

namespace quorate {

template <typename Own, typename Interface>
class Recognizable : public Interface {
 public:
  Recognizable(const Recognizable&) = delete;
  Recognizable& operator=(const Recognizable&) = delete;

  // Null if `object` is null, or no `Own`.
  static Own* Recognize(Interface* object) { return IsListed(object) ? static_cast<Own*>(object) : nullptr; }
  static const Own* Recognize(const Interface* object) {
    return IsListed(object) ? static_cast<const Own*>(object) : nullptr;
  }

 protected:
  Recognizable() {
    LiveObjects& live = AllLiveObjects();
    const MutexLock lock(live.mutex);
    live.addresses.insert(static_cast<const Interface*>(this));
  }
  ~Recognizable() override {
    LiveObjects& live = AllLiveObjects();
    const MutexLock lock(live.mutex);
    live.addresses.erase(static_cast<const Interface*>(this));
  }

 private:
  struct LiveObjects {
    Mutex mutex;
    std::set<const void*> addresses QUORATE_GUARDED_BY(mutex);
  };

  static LiveObjects& AllLiveObjects() {
    // Never destroyed, because an application's static objects may own ours.
    static auto* const live = new LiveObjects;
    return *live;
  }
  static bool IsListed(const Interface* object) {
    LiveObjects& live = AllLiveObjects();
    const MutexLock lock(live.mutex);
    return live.addresses.contains(object);
  }
};

}  // namespace quorate

#endif  // QUORATE_BASE_RECOGNIZABLE_H_
