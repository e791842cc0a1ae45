#include "cluster/auth/node_tls.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/java_escapes.h"
#include "base/text.h"
#include "base/utf8.h"
#include "config/listener_security.h"
#include "config/properties.h"
#include "config/security_keys.h"
#include "net/member_check.h"
#include "net/tls_context.h"
#include "quorate/kafka_errors.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "security/scram.h"
#include "storage/layout.h"

namespace quorate::node {
namespace {

using controller::AlterConfigsRequest;
using controller::AlterConfigsResponse;
using controller::ConfigOperation;

constexpr char kKeyStoreValidityKey[] = "quorate.keystore.validity";
constexpr char kTrustStoreValidityKey[] = "quorate.truststore.validity";
constexpr absl::string_view kNotedStoresName = "tls-stores";
constexpr uint64_t kNotedStoresBytesMax = 1u << 20;

// Replaces the stores in `options` with those that `locations` has for the listener.
TlsOptions WithLocations(TlsOptions options, const std::string& listener, const config::Values& locations) {
  if (const auto set = locations.find(config::ListenerKey(listener, config::kKeyStoreLocationKey));
      set != locations.end()) {
    options.key_store_file = std::string(absl::StripAsciiWhitespace(set->second));
    options.key_file = options.certificate_file = options.key_pem = options.certificate_pem = "";
  }
  if (const auto set = locations.find(config::ListenerKey(listener, config::kTrustStoreLocationKey));
      set != locations.end()) {
    options.trust_store_file = std::string(absl::StripAsciiWhitespace(set->second));
    options.trust_pem = "";
  }
  return options;
}

bool HaveSameStores(const TlsOptions& a, const TlsOptions& b) {
  return a.key_store_file == b.key_store_file && a.trust_store_file == b.trust_store_file;
}

// Returns the directory for `tls-stores`, or an empty string if the application's DataDirectory lies in memory.
std::string DirectoryForStores(FileSystem* files, const std::string& metadata_dir) {
  if (!files->Exists(storage::JoinPath(metadata_dir, storage::kMetaPropertiesName)).value_or(false)) return "";
  return files->AbsolutePath(metadata_dir).value_or("");
}

// A missing or damaged file counts as empty, because the metadata has the same locations.
config::Values ReadNotedStores(FileSystem* files, const std::string& directory) {
  config::Values locations;
  const std::string path = storage::JoinPath(directory, kNotedStoresName);
  if (directory.empty() || !files->Exists(path).value_or(false)) return locations;
  const config::ParsedProperties parsed =
      config::ParseProperties(storage::ReadFile(files, path, kNotedStoresBytesMax).value_or(""));
  for (const config::Property& each : parsed.properties) {
    if (!absl::StripAsciiWhitespace(each.value).empty()) locations[each.key] = each.value;
  }
  return locations;
}

struct ListenerUse {
  bool is_bound = true;
  bool serves_nodes = false;  // other nodes connect to it
  bool dials_nodes = false;   // this node connects to other nodes' listeners of the same name
};

ListenerUse UseOf(const NodeOptions& options, const std::string& listener) {
  const auto is_named = [&](const Endpoint& endpoint) { return endpoint.listener == listener; };
  if (std::none_of(options.listeners.begin(), options.listeners.end(), is_named)) return {.is_bound = false};
  if (options.is_broker && listener == config::InterBrokerListener(options)) {
    return {.serves_nodes = true, .dials_nodes = true};
  }
  if (options.controller_listener_names.empty() || listener != options.controller_listener_names.front()) return {};
  const bool has_peers = options.static_voters.size() > 1 || options.bootstrap_servers.size() > 1 || options.auto_join;
  return {.serves_nodes = true, .dials_nodes = has_peers};
}

void AskForNoCertificateByDefault(std::optional<TlsOptions>* tls) {
  if (tls->has_value() && (*tls)->client_auth == TlsClientAuth::kUnset) (*tls)->client_auth = TlsClientAuth::kNone;
}

absl::Status LoadOneListener(const std::string& listener, ListenerUse use, const config::Values& noted,
                             const std::shared_ptr<LogSink>& log_sink, std::optional<TlsOptions>* tls) {
  if (!tls->has_value()) return absl::OkStatus();
  std::shared_ptr<net::TlsContext> context;
  const auto load = [&](const TlsOptions& options) {
    context = net::TlsContext::Of(options, log_sink);
    const absl::Status status = use.is_bound ? context->CheckServer() : context->status();
    return status.ok() && use.serves_nodes ? net::CheckMemberCertificate(context->options(), use.dials_nodes) : status;
  };
  const TlsOptions renewed = WithLocations(**tls, listener, noted);
  absl::Status loaded = load(renewed);
  if (!loaded.ok() && !HaveSameStores(renewed, **tls)) {
    log_sink->Write(LogLevel::kWarning, "net",
                    absl::StrCat("event=tls_reload_failed listener=", listener,
                                 " kept=configured error=", QuotedText(loaded.message())));
    loaded = load(**tls);
  }
  (*tls)->context = std::move(context);
  if (loaded.ok()) return loaded;
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat("TLS of the listener ", listener, ": ", loaded.message()));
}

std::map<std::string, TlsOptions> TlsListenersOf(const NodeOptions& options) {
  std::map<std::string, TlsOptions> listeners;
  for (const auto& [name, security] : options.security.listeners) {
    if (security.tls.has_value()) listeners.emplace(name, *security.tls);
  }
  if (options.security.http_tls.has_value()) listeners.emplace(config::kHttpListenerName, *options.security.http_tls);
  // Skip listeners that have no TlsContext. They occur only in tests that construct NodeImpl directly, without calling
  // LoadListenerTls.
  std::erase_if(listeners, [](const auto& each) { return each.second.context == nullptr; });
  return listeners;
}

config::Values StoreLocationsIn(const config::Values& configs) {
  config::Values locations;
  for (const auto& [key, value] : configs) {
    if (config::FindStoreLocationKey(key) != nullptr) locations.emplace(key, value);
  }
  return locations;
}

bool IsListenerTlsKey(absl::string_view name) {
  const std::optional<config::ListenerKeyParts> parts = config::SplitListenerKey(name);
  return parts.has_value() && absl::StartsWith(parts->key, "ssl.");
}

absl::Status RefusedRenewal(absl::string_view why) { return MakeKafkaError(kafka_errors::kInvalidRequest, why); }

}  // namespace

absl::Status LoadListenerTls(NodeOptions* options, const NodeDependencies& dependencies,
                             absl::FunctionRef<std::string()> find_metadata_dir) {
  const std::shared_ptr<LogSink>& log_sink = dependencies.log_sink;
  config::Values noted;
  const auto has_tls = [](const auto& entry) { return entry.second.tls.has_value(); };
  if (options->security.http_tls.has_value() || std::ranges::any_of(options->security.listeners, has_tls)) {
    FileSystem* const files = dependencies.files;
    noted = ReadNotedStores(files, DirectoryForStores(files, find_metadata_dir()));
  }
  for (auto& [name, security] : options->security.listeners) {
    const ListenerUse use = UseOf(*options, name);
    // A Node's listeners mean what Kafka's do. An instance's have the library's default.
    const bool is_instance = dependencies.member != nullptr;
    if (!is_instance) AskForNoCertificateByDefault(&security.tls);
    if (absl::Status loaded = LoadOneListener(name, use, noted, log_sink, &security.tls); !loaded.ok()) return loaded;
    if (is_instance && security.tls.has_value() && security.tls->client_auth == TlsClientAuth::kRequested &&
        !options->security.authorizer.enabled) {
      security.tls->context->RestrictAnonymous();
    }
    const bool is_between_nodes = options->IsControllerListener(name) || name == config::InterBrokerListener(*options);
    if (security.tls.has_value() && use.is_bound && is_between_nodes) security.tls->context->MarkAsBetweenMembers();
  }
  if (options->security.http_tls.has_value() && options->http_listener.empty()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "security.http_tls is set without http_listener");
  }
  AskForNoCertificateByDefault(&options->security.http_tls);
  return LoadOneListener(config::kHttpListenerName, {}, noted, log_sink, &options->security.http_tls);
}

// The state of an AlterConfigs request that changes this node's TLS settings. The request takes four steps. First, the
// controller validates the request. Second, this node checks the key and trust stores. Third, the controller commits
// the change. Finally, this node loads the stores.
struct NodeTls::Alteration {
  requests::Requests* requests = nullptr;
  CallContext context;
  // The request for the controller. Changes to the ssl.* keys of this node's listeners are removed from it, except for
  // changes to store locations.
  AlterConfigsRequest request;
  // All changes to the ssl.* keys of this node's listeners. The map's key is an index into `request.resources`.
  std::map<size_t, std::vector<AlterConfigsRequest::Change>> changes;
  AlterConfigsResponse response;
  AlterDone done;
};

NodeTls::NodeTls(const NodeOptions& options, const NodeDependencies& dependencies)
    : self_(options.id),
      log_sink_(dependencies.log_sink),
      listeners_(TlsListenersOf(options)),
      files_(dependencies.files),
      directory_(listeners_.empty() ? "" : DirectoryForStores(files_, options.metadata_dir())),
      noted_(ReadNotedStores(files_, directory_)),
      awaits_metadata_(!noted_.empty()),
      loader_(listeners_.empty() ? nullptr : dependencies.executors->MakeSerial("quorate-tls")) {}

void NodeTls::Stop() {
  // The executor's tasks take mutex_, so the executor must be destroyed after the lock is released. That is why
  // `loader` is declared before `lock`.
  std::unique_ptr<Executor> loader;
  const MutexLock lock(mutex_);
  loader = std::move(loader_);
}

void NodeTls::RunLoad(Task task) {
  {
    const MutexLock lock(mutex_);
    if (loader_ != nullptr) return loader_->Post(std::move(task));
  }
  std::move(task)();
}

// ---- Renewal -------------------------------------------------------------------------------------------------

void NodeTls::OnImage(const MetadataImage& image) {
  if (listeners_.empty()) return;
  config::Values locations = StoreLocationsIn(image.BrokerConfigs(self_));
  const MutexLock lock(mutex_);
  if (locations == locations_ || loader_ == nullptr) return;
  locations_ = locations;
  if (!awaits_metadata_) loader_->Post([this, locations = std::move(locations)] { Apply(locations, {}); });
}

void NodeTls::OnCaughtUp() {
  const MutexLock lock(mutex_);
  if (!std::exchange(awaits_metadata_, false) || loader_ == nullptr) return;
  loader_->Post([this, locations = locations_] { Apply(locations, {}); });
}

void NodeTls::Apply(const config::Values& locations, const std::set<std::string>& even_unchanged) {
  for (const auto& [listener, from_file] : listeners_) {
    const TlsOptions wanted = WithLocations(from_file, listener, locations);
    if (!even_unchanged.contains(listener) && HaveSameStores(wanted, from_file.context->options())) continue;
    if (const absl::Status loaded = from_file.context->Reload(wanted); !loaded.ok()) {
      log_sink_->Write(LogLevel::kWarning, "net",
                       absl::StrCat("event=tls_reload_failed listener=", listener,
                                    " kept=previous error=", QuotedText(loaded.message())));
    }
  }
  NoteStoresInUse();
}

void NodeTls::NoteStoresInUse() {
  const MutexLock lock(file_mutex_);
  config::Values locations;
  for (const auto& [listener, from_file] : listeners_) {
    const TlsOptions in_use = from_file.context->options();
    if (in_use.key_store_file != from_file.key_store_file) {
      locations[config::ListenerKey(listener, config::kKeyStoreLocationKey)] = in_use.key_store_file;
    }
    if (in_use.trust_store_file != from_file.trust_store_file) {
      locations[config::ListenerKey(listener, config::kTrustStoreLocationKey)] = in_use.trust_store_file;
    }
  }
  if (directory_.empty() || locations == noted_) return;
  std::string text;
  for (const auto& [key, path] : locations) absl::StrAppend(&text, key, "=", EscapeJavaValue(path), "\n");
  const absl::Status stored = storage::ReplaceFile(files_, directory_, kNotedStoresName, text);
  if (stored.ok()) {
    noted_ = std::move(locations);
  } else {
    log_sink_->Write(LogLevel::kError, "net",
                     absl::StrCat("event=tls_stores_not_stored cause=", QuotedText(ShownStatus(stored))));
  }
}

void NodeTls::AlterConfigs(requests::Requests* requests, AlterConfigsRequest request, const CallContext& context,
                           AlterDone done) {
  const auto alteration = std::make_shared<Alteration>();
  for (size_t i = 0; i < request.resources.size(); ++i) {
    AlterConfigsRequest::Resource& resource = request.resources[i];
    if (resource.resource.type != metadata::ConfigResourceType::kBroker) continue;
    if (resource.resource.name != absl::StrCat(self_.value())) continue;
    std::erase_if(resource.changes, [&](const AlterConfigsRequest::Change& change) {
      if (!IsListenerTlsKey(change.key)) return false;
      alteration->changes[i].push_back(change);
      return config::FindStoreLocationKey(change.key) == nullptr;
    });
  }
  if (alteration->changes.empty()) return requests->Call(std::move(request), context, std::move(done));
  alteration->requests = requests;
  alteration->context = context;
  alteration->request = request;
  alteration->done = std::move(done);
  request.validate_only = true;
  requests->Call(std::move(request), context, [this, alteration](absl::StatusOr<AlterConfigsResponse> validated) {
    if (!validated.ok()) return std::move(alteration->done)(validated.status());
    alteration->response = *std::move(validated);
    RunLoad([this, alteration] { Commit(alteration); });
  });
}

absl::Status NodeTls::Check(const Alteration& alteration, size_t resource) const {
  config::Values locations;
  if (!alteration.request.replace) locations = StoreLocationsIn(alteration.requests->Image()->BrokerConfigs(self_));
  std::set<std::string> changed;
  for (const AlterConfigsRequest::Change& change : alteration.changes.at(resource)) {
    const config::ListenerKeyParts parts = config::SplitListenerKey(change.key).value_or(config::ListenerKeyParts());
    const bool is_location = config::FindStoreLocationKey(change.key) != nullptr;
    const bool deletes = change.operation == ConfigOperation::kDelete;
    if (is_location && deletes) locations.erase(change.key);
    const auto listener = listeners_.find(parts.listener);
    if (listener == listeners_.end()) {
      if (deletes) continue;
      return RefusedRenewal(absl::StrCat("This node has no TLS listener ", QuotedText(parts.listener), "."));
    }
    changed.insert(parts.listener);
    if (is_location && !deletes) locations[change.key] = change.value.value_or("");
    // Kafka's tools send a store's type and password along with its location. So accept the password if it is
    // unchanged. Accept any type too, because quorate detects the format from the file's content.
    if (is_location || deletes || absl::EndsWith(parts.key, "store.type")) continue;
    TlsOptions present = listener->second;
    if (present.key_password.empty()) present.key_password = present.key_store_password;
    const std::string* const text = config::TlsTextField(&present, parts.key);
    if (text == nullptr || !security::SecretsEqual(*text, absl::StripAsciiWhitespace(change.value.value_or("")))) {
      return RefusedRenewal(absl::StrCat(
          QuotedText(change.key), " changes only with a restart; at run time, only a store's location can change."));
    }
  }
  for (const std::string& listener : changed) {
    const TlsOptions& from_file = listeners_.at(listener);
    const absl::Status loads = from_file.context->CheckReload(WithLocations(from_file, listener, locations));
    if (!loads.ok()) return RefusedRenewal(absl::StrCat("TLS of the listener ", listener, ": ", loads.message()));
  }
  return absl::OkStatus();
}

void NodeTls::Commit(const std::shared_ptr<Alteration>& alteration) {
  std::vector<AlterConfigsResponse::Resource>& results = alteration->response.resources;
  if (results.size() != alteration->request.resources.size()) {
    return std::move(alteration->done)(absl::InternalError("the controller's response lacks a resource"));
  }
  AlterConfigsRequest accepted = alteration->request;
  accepted.resources.clear();
  for (size_t i = 0; i < results.size(); ++i) {
    if (results[i].status.ok() && alteration->changes.contains(i)) results[i].status = Check(*alteration, i);
    if (results[i].status.ok()) accepted.resources.push_back(alteration->request.resources[i]);
  }
  if (accepted.validate_only || accepted.resources.empty()) return std::move(alteration->done)(alteration->response);
  alteration->requests->Call(std::move(accepted), alteration->context,
                             [this, alteration](absl::StatusOr<AlterConfigsResponse> committed) {
                               if (!committed.ok()) return std::move(alteration->done)(committed.status());
                               RunLoad([this, alteration, all = *std::move(committed)] { Finish(alteration, all); });
                             });
}

// Runs after the controller has committed the change. Reloads the stores before responding, so that the new stores are
// in effect when the client gets the response.
void NodeTls::Finish(const std::shared_ptr<Alteration>& alteration, const AlterConfigsResponse& committed) {
  std::vector<AlterConfigsResponse::Resource>& results = alteration->response.resources;
  std::set<std::string> named;
  auto next = committed.resources.begin();
  for (size_t i = 0; i < results.size(); ++i) {
    if (!results[i].status.ok() || next == committed.resources.end()) continue;
    results[i].status = (next++)->status;
    if (!results[i].status.ok() || !alteration->changes.contains(i)) continue;
    for (const AlterConfigsRequest::Change& change : alteration->changes.at(i)) {
      if (const auto parts = config::SplitListenerKey(change.key)) named.insert(parts->listener);
    }
  }
  Apply(StoreLocationsIn(alteration->requests->Image()->BrokerConfigs(self_)), named);
  std::move(alteration->done)(alteration->response);
}

// ---- Expiry --------------------------------------------------------------------------------------------------

void NodeTls::ReloadChangedFiles() const {
  for (const auto& [listener, options] : listeners_) options.context->ReloadIfChanged();
}

std::vector<http::CertificateFacts> NodeTls::Certificates() const {
  std::vector<http::CertificateFacts> certificates;
  for (const auto& [listener, options] : listeners_) {
    for (const net::TlsContext::Expiry& expiry : options.context->Expiries()) {
      certificates.push_back({self_, listener, expiry.is_trust_store, expiry.not_before, expiry.not_after});
    }
  }
  return certificates;
}

config::Values NodeTls::DescribeCertificates() const {
  const auto text = [](absl::Time time) { return absl::FormatTime(absl::RFC3339_sec, time, absl::UTCTimeZone()); };
  config::Values configs;
  for (const http::CertificateFacts& each : Certificates()) {
    configs.emplace(
        config::ListenerKey(each.listener, each.is_trust_store ? kTrustStoreValidityKey : kKeyStoreValidityKey),
        absl::StrCat(text(each.not_before), "/", text(each.not_after)));
  }
  return configs;
}

std::optional<http::CertificateFacts> ParseCertificateConfig(NodeId node, absl::string_view key,
                                                             absl::string_view value) {
  const std::optional<config::ListenerKeyParts> parts = config::SplitListenerKey(key);
  if (!parts.has_value() || (parts->key != kKeyStoreValidityKey && parts->key != kTrustStoreValidityKey)) {
    return std::nullopt;
  }
  http::CertificateFacts facts{node, parts->listener, parts->key == kTrustStoreValidityKey};
  const std::pair<absl::string_view, absl::string_view> times = absl::StrSplit(value, '/');
  if (!absl::ParseTime(absl::RFC3339_sec, times.first, &facts.not_before, nullptr) ||
      !absl::ParseTime(absl::RFC3339_sec, times.second, &facts.not_after, nullptr)) {
    return std::nullopt;
  }
  return facts;
}

}  // namespace quorate::node
