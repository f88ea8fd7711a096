package gofka.compat;

import static gofka.compat.Data.fields;

import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.quota.ClientQuotaFilter;

/**
 * What the tools for ACLs, users, quotas and delegation tokens print on a broker that has all of
 * these: to a super user, and to a user without rights.
 */
final class ToolRights {
    private static final String ACLS = "AclCommand";
    private static final String CONFIGS = "ConfigCommand";
    private static final String TOKENS = "DelegationTokenCommand";
    private static final String BOB = "--entity-type users --entity-name bob";
    private static final String CREATE = "--create --max-life-time-period -1";
    private static final String BOTH_OWNERS =
            "--describe --owner-principal User:ann --owner-principal User:bob";

    private final Cluster cluster;
    private final Map<String, Object> printed = fields();

    private ToolRights(Cluster cluster) {
        this.cluster = cluster;
    }

    static Map<String, Object> allowed(Cluster c) throws Exception {
        ToolRights tools = new ToolRights(c);
        tools.acls();
        tools.users();
        tools.quotas();
        tools.tokens();
        return fields("tools", tools.printed);
    }

    static Map<String, Object> refused(Cluster c) throws Exception {
        ToolRights tools = new ToolRights(c);
        String rule = " --allow-principal User:till --operation All --cluster";
        tools.run("acls_list", ACLS, "--list");
        tools.run("acls_add", ACLS, "--add" + rule);
        tools.run("acls_remove", ACLS, "--remove --force" + rule);
        tools.run("users", CONFIGS, "--describe --entity-type users");
        tools.run("user_add", CONFIGS, BOB + " --alter --add-config SCRAM-SHA-512=[password=a]");
        tools.run("quota_add", CONFIGS, BOB + " --alter --add-config producer_byte_rate=1");
        tools.run("token_of_another", TOKENS, CREATE + " --owner-principal User:ann");
        tools.run("tokens", TOKENS, "--describe");
        return fields("tools", tools.printed);
    }

    private void acls() throws Exception {
        String bob = "--add --allow-principal User:bob ";
        run("acls_none", ACLS, "--list");
        acls("acls_add", 2, bob + "--operation Read --operation Write --topic tea");
        run("acls_add_again", ACLS, bob + "--operation Read --topic tea");
        acls("acls_producer", 7, bob + "--producer --topic orders. --transactional-id orders. "
                + "--resource-pattern-type prefixed");
        acls("acls_consumer", 10,
                "--add --allow-principal User:eve --consumer --topic * --group g");
        acls("acls_deny", 11, "--add --deny-principal User:eve --deny-host 10.0.0.1 --topic tea");
        acls("acls_cluster", 12, bob + "--operation DescribeConfigs --cluster");
        acls("acls_user", 13, bob + "--operation CreateTokens --user-principal User:eve");
        run("acls_bad_principal", ACLS, "--add --allow-principal bob --topic tea");
        run("acls_list", ACLS, "--list");
        run("acls_of_topic", ACLS, "--list --topic tea");
        run("acls_of_principal", ACLS, "--list --principal User:eve");
        run("acls_matching", ACLS, "--list --topic orders.new --resource-pattern-type match");
        acls("acls_remove", 12,
                "--remove --force --allow-principal User:bob --operation Write --topic tea");
        acls("acls_remove_resource", 10, "--remove --force --topic tea");
        run("acls_left", ACLS, "--list");
    }

    private void users() throws Exception {
        String add = BOB + " --alter --add-config ";
        change("user_add", CONFIGS, add + "SCRAM-SHA-256=[iterations=8192,password=a]");
        change("user_add_mechanism", CONFIGS, add + "SCRAM-SHA-512=[password=b]");
        run("user_few_iterations", CONFIGS, add + "SCRAM-SHA-256=[iterations=100,password=a]");
        run("user_many_iterations", CONFIGS, add + "SCRAM-SHA-256=[iterations=20000,password=a]");
        run("user", CONFIGS, BOB + " --describe");
        run("users", CONFIGS, "--describe --entity-type users");
        run("user_unknown", CONFIGS, "--describe --entity-type users --entity-name nobody");
        change("user_delete", CONFIGS, BOB + " --alter --delete-config SCRAM-SHA-256");
        run("user_delete_again", CONFIGS, BOB + " --alter --delete-config SCRAM-SHA-256");
        run("user_left", CONFIGS, BOB + " --describe");
    }

    private void quotas() throws Exception {
        String[][] quotas = {
            {"user", BOB, "producer_byte_rate=1048576,request_percentage=12.5"},
            {"users", "--entity-type users --entity-default", "consumer_byte_rate=1073741824"},
            {"client", "--entity-type clients --entity-name till", "controller_mutation_rate=5"},
            {"both", BOB + " --entity-type clients --entity-name till", "consumer_byte_rate=2048"},
            {"address", "--entity-type ips --entity-name 10.0.0.1", "connection_creation_rate=7"},
        };
        for (String[] quota : quotas) {
            String name = "quota_of_" + quota[0];
            change(name + "_add", CONFIGS, quota[1] + " --alter --add-config " + quota[2]);
            run(name, CONFIGS, quota[1] + " --describe");
        }
        for (String kind : new String[] {"users", "clients", "ips"}) {
            run("quotas_of_" + kind, CONFIGS, "--describe --entity-type " + kind);
        }
        for (String bad : new String[] {"producer_byte_rate=-1", "producer_byte_rate=1.5"}) {
            run("quota_" + bad, CONFIGS, BOB + " --alter --add-config " + bad);
        }
        change("quota_delete", CONFIGS, BOB + " --alter --delete-config producer_byte_rate");
        run("quota_delete_again", CONFIGS, BOB + " --alter --delete-config producer_byte_rate");
        run("quota_left", CONFIGS, BOB + " --describe");
    }

    private void tokens() throws Exception {
        run("tokens_none", TOKENS, "--describe");
        change("token_create", TOKENS, CREATE + " --renewer-principal User:till");
        var token = cluster.admin().describeDelegationToken().delegationTokens().get().get(0);
        String hmac = " --hmac " + token.hmacAsBase64String();
        String unknown = " --hmac " + Base64.getEncoder().encodeToString(new byte[64]);
        change("token_of_another", TOKENS, CREATE + " --owner-principal User:bob");
        run("tokens", TOKENS, BOTH_OWNERS);
        run("tokens_of_owner", TOKENS, "--describe --owner-principal User:bob");
        change("token_renew", TOKENS, "--renew --renew-time-period 3600000" + hmac);
        run("token_renew_unknown", TOKENS, "--renew --renew-time-period -1" + unknown);
        change("token_expire", TOKENS, "--expire --expiry-time-period -1" + hmac);
        run("token_expire_again", TOKENS, "--expire --expiry-time-period -1" + hmac);
        run("tokens_left", TOKENS, BOTH_OWNERS);
    }

    /** Keeps what a tool prints. The tools print sets, so the lines are sorted. */
    private void run(String step, String tool, String line) throws Exception {
        List<String> lines = new ArrayList<>();
        String resource = "";
        for (String text : new Tool(cluster).run(tool, "", line.split(" "))) {
            if (text.contains("ResourcePattern(")) {
                resource = text.replaceAll(".*ResourcePattern", "");
            }
            // An ACL stays with the resource that it is printed below.
            lines.add(text.startsWith("(principal=") ? resource + " " + text : plain(text));
        }
        printed.put(step, lines.stream().sorted().toList());
    }

    /**
     * Ids, passwords and dates of tokens become words. So does the reason of a refusal, for which
     * Kafka prints its objects. Quotas and mechanisms come in the order of a hash table there.
     */
    private static String plain(String line) {
        String[] listed = line.split(" are ", 2);
        if (listed.length == 2 && listed[0].contains(" configs for ")) {
            return listed[0] + " are " + Stream.of(listed[1].split(", ")).sorted().toList();
        }
        return line.replaceAll("(ClusterAuthorizationException: ).*", "$1WORDS")
                .replaceAll("[\\w+/]{86}==", "HMAC")
                .replaceAll("^[\\w-]{22} HMAC", "ID HMAC")
                .replaceAll("(tokenId : )[\\w-]{22}", "$1ID")
                .replaceAll("\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d", "DATE");
    }

    /** Runs a tool, and waits for its change: Kafka answers before its broker knows of that. */
    private void change(String step, String tool, String line) throws Exception {
        List<Object> before = state();
        run(step, tool, line);
        Cluster.until(step + ": " + printed.get(step), () -> !state().equals(before));
    }

    /** The same for ACLs, which the tool changes by a request for each resource. */
    private void acls(String step, int count, String line) throws Exception {
        run(step, ACLS, line);
        Cluster.until(step + ": " + printed.get(step), () ->
                cluster.admin().describeAcls(AclBindingFilter.ANY).values().get().size() == count);
    }

    /** All users, quotas and tokens. */
    private List<Object> state() throws Exception {
        Admin admin = cluster.admin();
        List<Object> all = new ArrayList<>();
        all.add(admin.describeUserScramCredentials().all().get());
        all.add(admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get());
        all.add(admin.describeDelegationToken().delegationTokens().get().stream()
                .map(token -> token.tokenInfo().expiryTimestamp()).sorted().toList());
        return all;
    }
}
