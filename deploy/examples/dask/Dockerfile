FROM python:3.12-slim
RUN pip install --no-cache-dir distributed==2025.5.1
