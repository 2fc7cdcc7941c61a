#include "service/cluster/supervisor/wal_tail.h"

#include <array>

#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "common/base/status_macros.h"
#include "common/storage/posix_file_system.h"

namespace holdfast::cluster {
namespace {

constexpr std::uint64_t kEntryRecord = 2;
constexpr std::uint64_t kStateRecord = 3;
constexpr std::uint64_t kChecksumRecord = 4;

// The first three protobuf fields: of a record its type, checksum and size, of an entry its type,
// term and index, and of Raft's state its term, vote and commit index. etcd also writes zeros.
using WalFields = std::array<std::uint64_t, 3>;

WalFields ReadWalFields(ByteReader& in) {
  WalFields fields{};
  for (std::uint64_t& field : fields) {
    in.Varint();  // This is the field's tag.
    field = in.Varint();
  }
  return fields;
}

std::string EncodeWalFields(const WalFields& fields, std::uint64_t last_tag) {
  ByteWriter out;
  for (const std::uint64_t number :
       std::array<std::uint64_t, 6>{0x08, fields[0], 0x10, fields[1], last_tag, fields[2]}) {
    out.PutVarint(number);
  }
  return out.Take();
}

}  // namespace

std::optional<WalAppend> PlanCommitOfTail(std::string_view wal) {
  std::size_t offset = 0;
  std::uint32_t checksum = 0;  // It runs over the data of all records.
  WalFields state{};
  WalFields entry{};
  // A record follows its size in 8 bytes, and is padded to a multiple of 8. Zeros fill the rest.
  while (offset < wal.size() && wal.find_first_not_of('\0', offset) != std::string_view::npos) {
    ByteReader frame(wal.substr(offset));
    std::array<std::uint32_t, 2> size{};
    frame.Raw(size.data(), sizeof(size));
    ByteReader in(frame.rest().substr(0, size[0]));
    const WalFields record = ReadWalFields(in);
    checksum = record[0] == kChecksumRecord ? static_cast<std::uint32_t>(record[1])
                                            : Crc32c(in.rest(), checksum);
    if (record[0] == 0 || record[1] != checksum) {
      return std::nullopt;
    }
    state = record[0] == kStateRecord ? ReadWalFields(in) : state;
    entry = record[0] == kEntryRecord ? ReadWalFields(in) : entry;
    offset += sizeof(size) + (std::size_t{size[0]} + 7) / 8 * 8;
  }
  if (entry[2] <= state[2] || entry[1] > state[0]) {
    return std::nullopt;
  }
  const std::string data = EncodeWalFields({state[0], state[1], entry[2]}, 0x18);
  const std::string record =
      EncodeWalFields({kStateRecord, Crc32c(data, checksum), data.size()}, 0x1a) + data;
  const std::size_t padding = (8 - record.size() % 8) % 8;
  std::string size(8, '\0');
  size.front() = static_cast<char>(record.size());
  size.back() = static_cast<char>(padding == 0 ? 0 : 0x80U | padding);
  return WalAppend{offset, size + record + std::string(padding, '\0')};
}

Status CommitWalTail(const std::filesystem::path& folder, bool /*accept_damage*/) {
  storage::PosixFileSystem files;
  HF_ASSIGN_OR_RETURN(std::vector<std::string> names, files.List(folder));
  std::erase_if(names, [](const std::string& name) { return !name.ends_with(".wal"); });
  if (names.empty()) {
    return {};
  }
  HF_ASSIGN_OR_RETURN(const auto file, files.Open(folder / names.back(), false));
  HF_ASSIGN_OR_RETURN(const std::uint64_t size, file->Size());
  HF_ASSIGN_OR_RETURN(const std::string wal, file->ReadAt(0, size));
  const std::optional<WalAppend> append = PlanCommitOfTail(wal);
  return append.has_value() ? file->WriteAt(append->offset, append->bytes) : Status();
}

}  // namespace holdfast::cluster
