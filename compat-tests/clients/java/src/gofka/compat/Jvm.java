package gofka.compat;

import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;

/** Further JVMs, with the flags and the class path of this one. */
final class Jvm {
    private Jvm() {}

    static ProcessBuilder running(String mainClass, List<String> arguments) {
        List<String> command = new ArrayList<>();
        command.add(ProcessHandle.current().info().command().orElse("java"));
        command.addAll(ManagementFactory.getRuntimeMXBean().getInputArguments());
        command.addAll(List.of("-cp", System.getProperty("java.class.path"), mainClass));
        command.addAll(arguments);
        return new ProcessBuilder(command);
    }
}
