// Finds the configuration and the data volume of a node in quorate's container image. People mount both where the
// image that they used before expects them: Apache's, Confluent's or Bitnami's.
//
// Single-threaded.
#ifndef QUORATE_CLI_SERVER_CONTAINER_MOUNTS_H_
#define QUORATE_CLI_SERVER_CONTAINER_MOUNTS_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/file_system.h"

namespace quorate::cli {

// The image sets this variable to "/". Outside the image, `quorate server --env` looks for no mounts.
inline constexpr char kImageRootVariable[] = "QUORATE_IMAGE_ROOT";

class ContainerMounts {
 public:
  using Properties = std::map<std::string, std::string>;

  // All paths, /proc too, are below `root`.
  ContainerMounts(FileSystem* files, absl::string_view root);

  // Returns the path of the mounted server.properties, or an empty string. Fails if there are two.
  [[nodiscard]] absl::StatusOr<std::string> FindConfig() const;
  // Fails if there is a configuration other than `config`, the result of FindConfig. Those in the same folder cause
  // only the returned warnings, unless they have security settings and `config` has none.
  [[nodiscard]] absl::StatusOr<std::vector<std::string>> CheckUnreadConfigs(const std::string& config) const;

  // Adds log.dirs to `overrides`, unless the user has chosen directories there or in `file`. Returns warnings about
  // settings and volumes that stay unused. Fails instead of choosing an empty directory beside a node's data.
  absl::StatusOr<std::vector<std::string>> ChooseDataDirectory(const Properties& file, Properties* overrides) const;

 private:
  [[nodiscard]] bool HasConfig(const std::string& folder, const std::string& name) const;
  [[nodiscard]] std::vector<std::string> ConfigsIn(const std::string& folder) const;
  [[nodiscard]] bool HasData(const std::string& directory, const Properties& properties) const;
  // Whether `directory` is mounted, or one of its parents up to `top`.
  [[nodiscard]] bool IsMounted(const std::string& directory, const std::string& top) const;
  [[nodiscard]] absl::StatusOr<std::string> DefaultDirectory(const Properties& properties) const;
  [[nodiscard]] absl::Status CheckNoDataNearby(const Properties& properties) const;
  // Returns why the directory's files end with the container, or an empty string.
  [[nodiscard]] std::string WhyVolatile(const std::string& directory) const;

  FileSystem* const files_;
  const std::string root_;                    // without a final slash
  std::map<std::string, bool> mount_points_;  // true: in memory
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_SERVER_CONTAINER_MOUNTS_H_
