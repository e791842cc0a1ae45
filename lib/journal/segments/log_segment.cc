#include "journal/segments/log_segment.h"

namespace quorate::journal {

void AppendLogFile(const LogFile& file, std::string* out) {
  AppendLittleEndian(file.base.value(), out);
  AppendLittleEndian(file.bytes, out);
  AppendLittleEndian(file.first_timestamp, out);
  AppendLittleEndian(file.max_timestamp, out);
  AppendLittleEndian(file.max_timestamp_offset.value(), out);
  AppendLittleEndian(file.pass, out);
}

LogFile TakeLogFile(ByteReader* reader) {
  LogFile file;
  file.base = Offset(reader->Take<int64_t>());
  file.bytes = reader->Take<uint64_t>();
  file.first_timestamp = reader->Take<int64_t>();
  file.max_timestamp = reader->Take<int64_t>();
  file.max_timestamp_offset = Offset(reader->Take<int64_t>());
  file.pass = reader->Take<uint64_t>();
  return file;
}

}  // namespace quorate::journal
