package gofka.compat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;

/**
 * The settings with which clients and tools log in: {@code java.properties} in the folder that
 * {@code COMPAT_SETTINGS} names (compat-tests/src/user.rs). Without it they speak plain text.
 */
final class Login {
    private static final String FOLDER = System.getenv("COMPAT_SETTINGS");
    private static final String OPTION = "--command-config";
    /** These have no such option, and are sent to the plain port. */
    private static final Set<String> WITHOUT_SETTINGS = Set.of(
            "ClientCompatibilityTest", "ReplicaVerificationTool", "TransactionalMessageCopier");

    private Login() {}

    private static Path file() {
        return Path.of(FOLDER, "java.properties");
    }

    /** For a client. */
    static Map<String, Object> settings() {
        Map<String, Object> all = new HashMap<>();
        if (FOLDER == null) {
            return all;
        }
        Properties read = new Properties();
        try (var text = Files.newInputStream(file())) {
            read.load(text);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        read.forEach((name, value) -> all.put((String) name, value));
        return all;
    }

    /** The arguments of a tool that is sent to {@code bootstrap}, with what lets it in. */
    static List<String> arguments(String tool, String bootstrap, String... args)
            throws IOException {
        List<String> all = new ArrayList<>(List.of(args));
        int address = all.indexOf(bootstrap);
        if (FOLDER == null || address < 0) {
            return all;
        }
        if (all.contains(OPTION)) {
            Path own = Path.of(all.get(all.indexOf(OPTION) + 1));
            Files.write(own, Files.readAllBytes(file()), StandardOpenOption.APPEND);
        } else if (address == 0) {
            // Arguments without names, of which the settings are the last.
            all.add(file().toString());
        } else if (WITHOUT_SETTINGS.contains(tool)) {
            all.set(address, System.getenv("COMPAT_PLAIN"));
        } else {
            all.addAll(address + 1, List.of(OPTION, file().toString()));
        }
        return all;
    }

    /** A line in which a tool repeats its arguments, without those that were added. */
    static String unmentioned(String line) {
        return FOLDER == null ? line : line.replace(" " + OPTION + " " + file(), "");
    }
}
