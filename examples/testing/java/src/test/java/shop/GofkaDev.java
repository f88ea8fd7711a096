package shop;

import com.jayway.jsonpath.JsonPath;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;

/** Runs gofka dev until it is closed, or until this JVM ends. Copy this class into your tests. */
final class GofkaDev implements AutoCloseable {
    private final Process process;
    private final String addresses;

    GofkaDev() {
        try {
            process = new ProcessBuilder("gofka", "dev", "--stop-on-eof")
                    .redirectError(ProcessBuilder.Redirect.INHERIT).start();
            addresses = process.inputReader().readLine();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        if (addresses == null) {
            throw new IllegalStateException("gofka dev did not start; see its error above");
        }
    }

    String bootstrapServers() {
        return JsonPath.read(addresses, "bootstrap_servers");
    }

    /** Adds a fault rule, and returns its ID. */
    int addRule(String json) throws IOException, InterruptedException {
        return JsonPath.read(call("POST", "/rules", json), "id");
    }

    /** Fails unless the rule fires within ten seconds. */
    void awaitHit(int rule) throws IOException, InterruptedException {
        call("GET", "/rules/" + rule + "?hits=1", "");
    }

    private String call(String method, String path, String body)
            throws IOException, InterruptedException {
        var url = URI.create(JsonPath.read(addresses, "faults") + path);
        var request = HttpRequest.newBuilder(url).method(method, BodyPublishers.ofString(body));
        var response = HttpClient.newHttpClient().send(request.build(), BodyHandlers.ofString());
        if (response.statusCode() >= 400) {
            throw new AssertionError(response.body());
        }
        return response.body();
    }

    @Override
    public void close() throws IOException, InterruptedException {
        process.getOutputStream().close();
        process.waitFor();
    }
}
