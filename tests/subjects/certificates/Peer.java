import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.security.cert.X509Certificate;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLServerSocket;
import javax.net.ssl.SSLServerSocketFactory;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;

/** A server that demands a certificate, and a client of each host in the arguments. It knows only Java's default stores. */
public class Peer {
    private static final int PORT = 8443;

    public static void main(String[] hosts) throws IOException, InterruptedException {
        // A Service has one address in a real cluster, and those of its pods in the testbed.
        java.security.Security.setProperty("networkaddress.cache.ttl", "0");
        java.security.Security.setProperty("networkaddress.cache.negative.ttl", "0");
        SSLServerSocket server = (SSLServerSocket) SSLServerSocketFactory.getDefault().createServerSocket(PORT);
        server.setNeedClientAuth(true);
        new Thread(() -> serve(server)).start();
        PrintStream results = new PrintStream(new FileOutputStream("/results/java", true), true);
        while (true) {
            for (String host : hosts) {
                try {
                    results.print(call(host) + "\n");
                } catch (IOException error) {
                    results.print(host + " fails: " + error + "\n");
                }
            }
            Thread.sleep(500);
        }
    }

    private static void serve(SSLServerSocket server) {
        while (true) {
            try (SSLSocket socket = (SSLSocket) server.accept()) {
                new BufferedReader(new InputStreamReader(socket.getInputStream(), UTF_8)).readLine();
                socket.getOutputStream().write(("Hello, " + socket.getSession().getPeerPrincipal()).getBytes(UTF_8));
            } catch (IOException error) {
                // The readiness probe makes no handshake. A real client reports its own failure.
            }
        }
    }

    private static String call(String host) throws IOException {
        try (SSLSocket socket = (SSLSocket) SSLSocketFactory.getDefault().createSocket(host, PORT)) {
            SSLParameters parameters = socket.getSSLParameters();
            parameters.setEndpointIdentificationAlgorithm("HTTPS");
            socket.setSSLParameters(parameters);
            socket.setSoTimeout(10_000);
            socket.getOutputStream().write("GET /\r\n".getBytes(UTF_8));
            String answer = new BufferedReader(new InputStreamReader(socket.getInputStream(), UTF_8)).readLine();
            X509Certificate certificate = (X509Certificate) socket.getSession().getPeerCertificates()[0];
            // A resumed session would not verify the certificates.
            socket.getSession().invalidate();
            return answer + " from " + host + " of " + certificate.getIssuerX500Principal();
        }
    }
}
