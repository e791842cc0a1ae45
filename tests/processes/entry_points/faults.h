// The faults that a scenario switches on in one process. Thread-safe.
#ifndef QUORATE_TESTS_PROCESSES_ENTRY_POINTS_FAULTS_H_
#define QUORATE_TESTS_PROCESSES_ENTRY_POINTS_FAULTS_H_

#include <cstdint>
#include <memory>
#include <string>

#include "quorate/file_system.h"
#include "quorate/log_sink.h"

namespace quorate::entry_points {

// A value of 0 ends the fault.
void SetFault(const std::string& name, int64_t value);
// The fault's value. If it is on, this counts as a strike.
int64_t Strike(const std::string& name);
int64_t Strikes(const std::string& name);

// Obeys the faults PLACE_throws, PLACE_hangs and PLACE_sleeps, whose value is in microseconds.
void Pass(const std::string& place);

// The real files. A sync passes "sync". With the fault "room", the files can grow by only that many bytes.
FileSystem* FaultyFiles();
// Writes to stderr, and passes "log".
std::shared_ptr<LogSink> FaultyLog();

}  // namespace quorate::entry_points

#endif  // QUORATE_TESTS_PROCESSES_ENTRY_POINTS_FAULTS_H_
