"""The parts of scripts/generate_docs.py: one module for each generated page, and what they share."""
