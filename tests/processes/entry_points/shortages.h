// The application uses up what its process shares with the library. Thread-safe.
#ifndef QUORATE_TESTS_PROCESSES_ENTRY_POINTS_SHORTAGES_H_
#define QUORATE_TESTS_PROCESSES_ENTRY_POINTS_SHORTAGES_H_

namespace quorate::entry_points {

// Sets the soft ulimit -n.
void LimitDescriptors(int count);
// Takes all free descriptors, and again after each pause. 0 gives them back.
void LackDescriptors(int pause_micros);
// No new thread starts while this holds. Returns false if the system doesn't obey.
bool LackThreads(bool lacks);

}  // namespace quorate::entry_points

#endif  // QUORATE_TESTS_PROCESSES_ENTRY_POINTS_SHORTAGES_H_
