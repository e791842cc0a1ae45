#include "state.h"

#include <algorithm>

namespace coordination {
namespace {

// These limits keep a change small enough for one message and one snapshot record.
constexpr int kLocksPerSessionMax = 100;
constexpr int kEventsPerTickMax = 1000;

}  // namespace

Result State::Apply(const Record& record, const Position& position, int64_t time_ms) {
  Change change;
  *change.mutable_position() = position;
  change.set_time_ms(time_ms);
  // Time also runs while the quorum has no leader, when no client can renew its session.
  if (position.epoch() != last_applied.epoch()) RenewAllSessions(change);
  last_applied = position;

  Result result;
  if (record.has_command()) result = Execute(record.command(), change);
  if (record.has_tick()) ExpireSessions(change);
  if (record.has_trim_feed_to()) feed.TrimTo(record.trim_feed_to());
  if (change.events_size() > 0) feed.changes[position] = std::move(change);
  return result;
}

void State::Put(Session session) {
  Session& stored = sessions[session.id()];
  deadlines.erase(std::pair(stored.deadline_ms(), session.id()));
  deadlines.try_emplace(std::pair(session.deadline_ms(), session.id()));
  stored = std::move(session);
}

Result State::Execute(const Command& command, Change& change) {
  Result result;
  *result.mutable_position() = change.position();
  if (command.has_open()) Open(command.open().lifetime_ms(), change);
  if (command.has_renew()) result.set_outcome(Renew(command.renew(), change));
  if (command.has_close()) result.set_outcome(Close(command.close(), change));
  if (command.has_acquire()) result.set_outcome(Acquire(command.acquire(), change));
  if (command.has_release()) result.set_outcome(Release(command.release(), change));
  if (command.has_increment()) result.set_value(Increment(command.increment(), change));
  return result;
}

void State::Open(uint32_t lifetime_ms, Change& change) {
  Session session;
  *session.mutable_id() = change.position();
  session.set_lifetime_ms(lifetime_ms);
  session.set_deadline_ms(change.time_ms() + lifetime_ms);
  Put(std::move(session));
  *change.add_events()->mutable_opened() = change.position();
}

Result::Outcome State::Renew(const Position& id, const Change& change) {
  if (!sessions.contains(id)) return Result::NO_SESSION;
  Session session = sessions[id];
  session.set_deadline_ms(change.time_ms() + session.lifetime_ms());
  Put(std::move(session));
  return Result::DONE;
}

Result::Outcome State::Close(const Position& id, Change& change) {
  if (!sessions.contains(id)) return Result::NO_SESSION;
  *change.add_events()->mutable_closed() = id;
  End(id, change);
  return Result::DONE;
}

Result::Outcome State::Acquire(const Command::LockOfSession& wanted, Change& change) {
  Session* const session = sessions.FindMutable(wanted.session());
  if (session == nullptr) return Result::NO_SESSION;
  if (locks.contains(wanted.name())) return Result::LOCK_IS_HELD;
  if (session->locks_size() >= kLocksPerSessionMax) return Result::TOO_MANY_LOCKS;
  session->add_locks(wanted.name());
  Lock& lock = locks[wanted.name()];
  lock.set_name(wanted.name());
  *lock.mutable_session() = session->id();
  *lock.mutable_token() = change.position();
  *change.add_events()->mutable_acquired() = lock;
  return Result::DONE;
}

Result::Outcome State::Release(const Command::LockOfSession& held, Change& change) {
  Session* const session = sessions.FindMutable(held.session());
  if (session == nullptr) return Result::NO_SESSION;
  const auto name = std::find(session->locks().begin(), session->locks().end(), held.name());
  if (name == session->locks().end()) return Result::LOCK_IS_NOT_YOURS;
  session->mutable_locks()->erase(name);
  *change.add_events()->mutable_released() = locks[held.name()];
  locks.erase(held.name());
  return Result::DONE;
}

int64_t State::Increment(const std::string& name, Change& change) {
  Counter& counter = counters[name];
  counter.set_name(name);
  counter.set_value(counter.value() + 1);
  *change.add_events()->mutable_incremented() = counter;
  return counter.value();
}

void State::RenewAllSessions(Change& change) {
  const auto all = sessions;  // a write invalidates the map's iterators, but not those of a copy
  for (const auto& [id, session] : all) Renew(id, change);
  change.add_events()->set_new_epoch(change.position().epoch());
}

// A tick may come early or twice, so only its time says what is due. Another tick follows for what remains.
void State::ExpireSessions(Change& change) {
  while (!deadlines.empty() && change.events_size() < kEventsPerTickMax) {
    const auto [deadline_ms, id] = deadlines.begin()->first;
    if (deadline_ms > change.time_ms()) return;
    *change.add_events()->mutable_expired() = id;
    End(id, change);
  }
}

void State::End(const Position& id, Change& change) {
  const Session& session = sessions[id];
  for (const std::string& name : session.locks()) {
    *change.add_events()->mutable_released() = locks[name];
    locks.erase(name);
  }
  deadlines.erase(std::pair(session.deadline_ms(), id));
  sessions.erase(id);
}

}  // namespace coordination
